package jobfile

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/fastjson"
)

// A Format is the encoding of a job file.
type Format string

// These are the supported formats.
const (
	YAML Format = "yaml"
	JSON Format = "json"
)

// base64Key is the key of the object that wraps a base64-encoded, non-JSON payload.
const base64Key = "$base64"

// Write writes the file's name, calendars and jobs to w. It keeps the order of the jobs, includes
// their pauses and progress, and omits fields that have their default value.
//
// [Read] can read the output back into the same job definitions. A payload from [core.Bytes] keeps
// its bytes. Other payloads may come back with different escape sequences, which
// [core.Scheduler.Put] does not treat as a change.
func (f *File) Write(w io.Writer, format Format) error {
	var text []byte
	var err error
	switch format {
	case YAML:
		text, err = f.yamlPages()
	case JSON:
		var root *node
		if root, err = f.root(f.Jobs); err == nil {
			text, err = writeJSON(root)
		}
	default:
		err = fmt.Errorf("cannot encode the jobs: the format %q is %w; use %q or %q", format, core.ErrInvalid, YAML, JSON)
	}
	if err != nil {
		return err
	}
	if _, err := w.Write(text); err != nil {
		return fmt.Errorf("cannot write the jobs: %w", err)
	}
	return nil
}

// yamlPages encodes the jobs as YAML in batches. Batching limits memory use, because YAML nodes
// take about a hundred times as much memory as the text they represent.
func (f *File) yamlPages() ([]byte, error) {
	const page = 25
	first, err := f.root(f.Jobs[:min(page, len(f.Jobs))])
	if err != nil {
		return nil, err
	}
	text, err := writeYAML(first)
	for from := page; from < len(f.Jobs) && err == nil; from += page {
		var more []byte
		var root *node
		if root, err = (&File{Paused: f.Paused, Progress: f.Progress}).root(f.Jobs[from:min(from+page, len(f.Jobs))]); err == nil {
			more, err = writeYAML(root)
			text = append(text, bytes.TrimPrefix(more, []byte("jobs:\n"))...)
		}
	}
	return text, err
}

// root returns the top-level node of a file that has f's settings and the given jobs.
func (f *File) root(jobs []core.Job) (*node, error) {
	list := &node{kind: kindList}
	for i := range jobs {
		n, err := jobNode(&jobs[i])
		if err != nil {
			return nil, fmt.Errorf("encode job %s: %w", jobs[i].ID, err)
		}
		if p, paused := f.Paused[jobs[i].ID]; paused {
			n.fields = append(n.fields, field{name: pausedField, value: pauseNode(p)})
		}
		if p := f.Progress[jobs[i].ID]; !p.IsZero() {
			if err := n.addJSON(progressField, p); err != nil {
				return nil, fmt.Errorf("encode job %s: %w", jobs[i].ID, err)
			}
		}
		list.items = append(list.items, n)
	}
	root := &node{kind: kindObject}
	if f.Name != "" {
		root.fields = append(root.fields, field{name: "name", value: &node{kind: kindText, text: f.Name}})
	}
	if len(f.Calendars) > 0 {
		if err := root.addJSON(calendarsField, f.Calendars); err != nil {
			return nil, fmt.Errorf("encode calendars: %w", err)
		}
	}
	root.fields = append(root.fields, field{name: "jobs", value: list})
	return root, nil
}

// jobNode converts a job to a node, with the fields in the order of an export.
func jobNode(job *core.Job) (*node, error) {
	bare := *job
	bare.Payload = core.Payload{}
	data, err := json.Marshal(bare)
	if err != nil {
		return nil, err
	}
	n, err := parseJSON(data)
	if err != nil {
		return nil, err
	}
	if !job.Payload.IsZero() {
		payload, err := payloadNode(job.Payload)
		if err != nil {
			return nil, err
		}
		n.fields = append(n.fields, field{name: payloadField, value: payload})
	}
	slices.SortStableFunc(n.fields, func(a, b field) int {
		return slices.Index(jobSchema.names, a.name) - slices.Index(jobSchema.names, b.name)
	})
	return n, nil
}

// payloadNode converts a payload to a node. It uses the plain value if that value decodes back to
// the same payload. Otherwise it uses base64, for example if the payload is not JSON, has duplicate
// keys or is nested too deeply.
func payloadNode(p core.Payload) (*node, error) {
	data, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	if n, err := parseJSON(data); err == nil && n.kind != kindNull && n.depth() <= maxDepth-payloadDepth && numbersFitYAML(n) && roundTrips(n, data) {
		return n, nil
	}
	coded := &node{kind: kindText, text: base64.StdEncoding.EncodeToString(p.Bytes())}
	return &node{kind: kindObject, fields: []field{{name: base64Key, value: coded}}}, nil
}

// payloadDepth is the depth of a payload in a job file: it is a field of a job in the list of jobs.
const payloadDepth = 3

// depth returns the number of levels below n.
func (n *node) depth() int {
	deepest := 0
	for _, item := range n.items {
		deepest = max(deepest, 1+item.depth())
	}
	for _, f := range n.fields {
		deepest = max(deepest, 1+f.value.depth())
	}
	return deepest
}

func roundTrips(n *node, data []byte) bool {
	var back core.Payload
	if err := json.Unmarshal(n.json(), &back); err != nil {
		return false
	}
	again, err := json.Marshal(back)
	return err == nil && bytes.Equal(again, data)
}

// numbersFitYAML reports whether YAML parses every number in n as a number. For example, YAML
// parses 1e999 as a string.
func numbersFitYAML(n *node) bool {
	if n.kind == kindNumber {
		switch (&yaml.Node{Kind: yaml.ScalarNode, Value: n.text}).ShortTag() {
		case "!!int", "!!float":
			return true
		}
		return false
	}
	return !slices.ContainsFunc(n.items, func(item *node) bool { return !numbersFitYAML(item) }) &&
		!slices.ContainsFunc(n.fields, func(f field) bool { return !numbersFitYAML(f.value) })
}

func writeJSON(root *node) ([]byte, error) {
	return append(fastjson.Indent(root.json()), '\n'), nil
}

func writeYAML(root *node) ([]byte, error) {
	const indent = 2
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(indent)
	if err := errors.Join(enc.Encode(root.yaml(1)), enc.Close()); err != nil {
		return nil, fmt.Errorf("cannot encode the jobs: %w", err)
	}
	return b.Bytes(), nil
}

// yaml converts a value at the given depth. Deeply nested values use the flow style, which needs no
// indentation.
func (n *node) yaml(depth int) *yaml.Node {
	var style yaml.Style
	if depth > fastjson.MaxIndented {
		style = yaml.FlowStyle
	}
	switch n.kind {
	case kindNull:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}
	case kindBool, kindNumber:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: n.text}
	case kindText:
		return yamlText(n.text)
	case kindList:
		list := &yaml.Node{Kind: yaml.SequenceNode, Style: style}
		for _, item := range n.items {
			list.Content = append(list.Content, item.yaml(depth+1))
		}
		return list
	case kindObject:
	}
	object := &yaml.Node{Kind: yaml.MappingNode, Style: style}
	for _, f := range n.fields {
		object.Content = append(object.Content, yamlText(f.name), f.value.yaml(depth+1))
	}
	return object
}

// plain matches strings that are candidates for unquoted output in any version of YAML.
var plain = regexp.MustCompile(`^([A-Za-z/][A-Za-z0-9 _./:@*+-]*|[0-9]+[0-9a-zµ.]*[a-z])$`)

// yamlText returns a YAML node for s. It quotes s only when necessary, because "schedule: every 5s"
// is easier to read without quotes.
func yamlText(s string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s}
	bare := plain.MatchString(s) && !strings.Contains(s, ": ") && !strings.HasSuffix(s, ":") && !strings.HasSuffix(s, " ") &&
		(&yaml.Node{Kind: yaml.ScalarNode, Value: s}).ShortTag() == "!!str" && !isYAML11Bool(s)
	if !bare {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// isYAML11Bool reports whether YAML 1.1 parses s as a boolean.
func isYAML11Bool(s string) bool {
	switch strings.ToLower(s) {
	case "y", "n", "yes", "no", "on", "off":
		return true
	}
	return false
}
