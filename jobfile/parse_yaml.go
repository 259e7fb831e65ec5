package jobfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// A yamlReader converts YAML to nodes. It expands aliases, applies merge keys, and rejects values
// that JSON cannot represent.
type yamlReader struct {
	budget     budget
	open       map[*yaml.Node]bool // anchors currently being expanded, for cycle detection
	overBudget bool                // the budget is exhausted
	errs       []error             // each error is a *lineError
	noAnchors  bool                // the file has no anchors, so YAML nodes can be freed after conversion
}

// parseYAML parses all documents in a YAML stream. Its errors have type *lineError. It continues
// after an error that affects only one value.
func parseYAML(data []byte) ([]*node, []error) {
	r := &yamlReader{budget: budgetFor(data), open: make(map[*yaml.Node]bool), noAnchors: !bytes.Contains(data, []byte("&"))}
	dec := yaml.NewDecoder(bytes.NewReader(data))
	var docs []*node
	for {
		var doc yaml.Node
		err := dec.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return docs, r.errs
		}
		if err != nil {
			return docs, append(r.errs, yamlSyntaxError(data, err)) // parsing cannot continue after a syntax error
		}
		if len(doc.Content) == 1 {
			docs = append(docs, r.value(doc.Content[0], 0))
		}
	}
}

func (r *yamlReader) refuse(n *yaml.Node, format string, args ...any) *node {
	r.errs = append(r.errs, &lineError{n.Line, fmt.Sprintf(format, args...)})
	return &node{line: n.Line, broken: true}
}

func (r *yamlReader) value(n *yaml.Node, depth int) *node {
	if r.overBudget || len(r.errs) > maxErrors {
		return &node{line: n.Line, broken: true}
	}
	if err := r.budget.spend(depth, n.Value); err != nil {
		r.overBudget = true
		return r.refuse(n, "%v", err)
	}
	if tag := n.ShortTag(); n.Kind == yaml.SequenceNode && tag != "!!seq" || n.Kind == yaml.MappingNode && tag != "!!map" {
		return r.refuse(n, "the tag %s is not supported; remove it", tag)
	}
	switch n.Kind {
	case yaml.AliasNode:
		return r.alias(n, depth)
	case yaml.SequenceNode:
		list := &node{kind: kindList, line: n.Line}
		for i, item := range n.Content {
			v := r.value(item, depth+1)
			if r.noAnchors {
				n.Content[i] = nil
			}
			list.items, list.broken = append(list.items, v), list.broken || v.broken
		}
		return list
	case yaml.MappingNode:
		return r.mapping(n, depth)
	case yaml.ScalarNode:
		return r.scalar(n)
	case yaml.DocumentNode:
	}
	return r.refuse(n, "this YAML construct is not supported")
}

func (r *yamlReader) alias(n *yaml.Node, depth int) *node {
	if r.open[n.Alias] {
		return r.refuse(n, "the anchor %q contains itself", n.Value)
	}
	r.open[n.Alias] = true
	v := r.value(n.Alias, depth+1)
	delete(r.open, n.Alias)
	return v
}

func (r *yamlReader) mapping(n *yaml.Node, depth int) *node {
	object := &node{kind: kindObject, line: n.Line}
	seen := make(map[string]int)
	var merges []*node
	known := len(r.errs)
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		switch tag := key.ShortTag(); {
		case tag == "!!merge":
			merges = append(merges, r.value(value, depth+1))
			continue
		case key.Kind != yaml.ScalarNode:
			object.incomplete = true
			r.refuse(key, "keys must be strings; quote text that starts with { or [, and render templates before importing")
			continue
		case tag != "!!str":
			object.incomplete = true
			r.refuse(key, "the key %s is read as %s; quote it: %q", shorten(key.Value), yamlKind(tag), shorten(key.Value))
			continue
		}
		if first, twice := seen[key.Value]; twice {
			r.refuse(key, "duplicate key %q, first defined on line %d", shorten(key.Value), first)
			continue
		}
		seen[key.Value] = key.Line
		object.fields = append(object.fields, field{key.Value, key.Line, r.value(value, depth+1)})
	}
	for _, m := range merges {
		object.incomplete = object.incomplete || m.broken
		r.merge(object, seen, m)
	}
	object.broken = len(r.errs) > known || r.overBudget
	return object
}

// merge applies a YAML merge key by adding the fields of from that object does not have yet. If
// from is a list, earlier objects take precedence.
func (r *yamlReader) merge(object *node, seen map[string]int, from *node) {
	switch from.kind {
	case kindList:
		for _, item := range from.items {
			r.merge(object, seen, item)
		}
	case kindObject:
		for _, f := range from.fields {
			if _, there := seen[f.name]; !there {
				seen[f.name] = f.line
				object.fields = append(object.fields, f)
			}
		}
	case kindNull, kindBool, kindNumber, kindText:
		object.incomplete = true
		if !from.broken {
			r.errs = append(r.errs, &lineError{from.line, "the merge key << requires an object, not " + from.describe()})
		}
	}
}

func (r *yamlReader) scalar(n *yaml.Node) *node {
	v := &node{line: n.Line, text: n.Value}
	switch tag := n.ShortTag(); tag {
	case "!!str", "!!timestamp": // JSON has no time type, so keep a timestamp as written
		v.kind = kindText
	case "!!null":
		v.kind, v.text = kindNull, ""
		if n.Value == "~" {
			v.written = n.Value
		}
	case "!!bool":
		var b bool
		if err := n.Decode(&b); err != nil {
			return r.refuse(n, "%q is not a boolean", shorten(n.Value))
		}
		v.kind, v.text = kindBool, strconv.FormatBool(b)
	case "!!int", "!!float":
		return r.number(n, v)
	default:
		return r.refuse(n, `the tag %s is not supported; write binary data as {"$base64": "..."}`, tag)
	}
	return v
}

var (
	jsonNumber = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?$`)
	oldOctal   = regexp.MustCompile(`^[-+]?0[0-9_]+$`)
)

// number converts a YAML number to JSON. It keeps the original text if that is already a valid JSON
// number.
func (r *yamlReader) number(n *yaml.Node, v *node) *node {
	v.kind = kindNumber
	if jsonNumber.MatchString(n.Value) {
		return v
	}
	if oldOctal.MatchString(n.Value) {
		return r.refuse(n, "%s is ambiguous because it could be octal or decimal; quote it, or remove the leading zero", n.Value)
	}
	var value any
	if err := n.Decode(&value); err != nil {
		return r.refuse(n, "%q is not a number", shorten(n.Value))
	}
	if f, ok := value.(float64); ok && (math.IsNaN(f) || math.IsInf(f, 0)) {
		return r.refuse(n, "%s cannot be represented in JSON; quote it", n.Value)
	}
	text, err := json.Marshal(value)
	if err != nil || !jsonNumber.Match(text) {
		return r.refuse(n, "%q is not a number", shorten(n.Value))
	}
	v.text, v.written = string(text), n.Value
	return v
}

func yamlKind(tag string) string {
	switch tag {
	case "!!bool":
		return "a boolean"
	case "!!int", "!!float":
		return "a number"
	case "!!null":
		return "null"
	case "!!timestamp":
		return "a time"
	}
	return tag
}
