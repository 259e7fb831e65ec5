package jobfile

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"

	"github.com/belfry-io/belfry/internal/base/textfile"
)

// A chunk is a part of a job file that can be parsed on its own. It holds either whole documents or
// a part of one document's list of jobs.
type chunk struct {
	json bool
	body []byte
	line int // line on which body starts

	partial    bool   // body starts with a job in the list, and the following fields are set
	header     []byte // the document up to its first job, which may define anchors
	headerLine int
	more       bool   // the list continues in the next chunk
	closer     string // JSON: the brackets that end the list and the document
}

// parse returns the chunk's documents with the line numbers of the file. Its errors have type
// *splitError.
func (c *chunk) parse() ([]*node, error) {
	if err := c.checkYAML(); err != nil {
		return nil, err
	}
	gap := 0
	if c.json && c.partial {
		gap = 1 // give the header its own lines
	}
	docs, errs := c.parsePadded(0, gap)
	if len(errs) > 0 { // messages contain line numbers, so parse again with every line in its place
		if c.partial {
			_, errs = c.parsePadded(c.headerLine-1, c.line-c.headerLine-countLines(c.header))
		} else {
			_, errs = c.parsePadded(c.line-1, 0)
		}
		return nil, &splitError{problems: errs}
	}
	headerLines := countLines(c.header) + gap
	if c.partial && (len(docs) != 1 || !c.holdsList(docs[0], headerLines)) {
		return nil, refuseSplit(c.line, "expected a job in the list")
	}
	for _, doc := range docs {
		doc.renumber(func(line int) int {
			if line <= headerLines {
				return line + c.headerLine - 1
			}
			return line - headerLines + c.line - 1
		})
	}
	return docs, nil
}

// parsePadded parses the chunk with empty lines before and after the header.
func (c *chunk) parsePadded(before, after int) ([]*node, []error) {
	newline := []byte("\n")
	text := slices.Concat(bytes.Repeat(newline, before), c.header, bytes.Repeat(newline, after), c.body)
	if c.more {
		text = append(text, c.closer...)
	}
	if noText := textfile.Check(text); noText != nil {
		return nil, []error{&lineError{noText.Line, fmt.Sprintf("the line %s; %s", noText.Problem, noText.Remedy)}}
	}
	if c.json {
		return parse(".json", text)
	}
	return parse("", text)
}

// holdsList reports whether the body was parsed as jobs in doc's list.
func (c *chunk) holdsList(doc *node, headerLines int) bool {
	list := doc
	if i := slices.IndexFunc(doc.fields, func(f field) bool { return f.name == "jobs" && f.line <= headerLines }); i >= 0 {
		list = doc.fields[i].value
	}
	return len(list.items) > 0 && (c.json || list.line == headerLines+1)
}

var yamlAnchor = regexp.MustCompile(`(?:^|\W)&([\w-]+)`)

// checkYAML refuses text that would parse without an error but mean something else in the whole file.
func (c *chunk) checkYAML() error {
	if c.json {
		return nil
	}
	for _, lineBreak := range []string{"\u0085", "\u2028", "\u2029"} {
		if before, _, found := bytes.Cut(c.body, []byte(lineBreak)); found || bytes.Contains(c.header, []byte(lineBreak)) {
			return refuseSplit(c.line+countLines(before), fmt.Sprintf("the text has the line break %+q, which must be escaped", lineBreak))
		}
	}
	defined := map[string]bool{}
	for _, m := range yamlAnchor.FindAllSubmatch(c.header, -1) {
		defined[string(m[1])] = true
	}
	if len(defined) == 0 || !bytes.Contains(c.body, []byte("&")) {
		return nil
	}
	for _, at := range yamlAnchor.FindAllSubmatchIndex(c.body, -1) {
		if name := string(c.body[at[2]:at[3]]); defined[name] {
			return refuseSplit(c.line+countLines(c.body[:at[2]]), fmt.Sprintf("the anchor %q is defined again", shorten(name)))
		}
	}
	return nil
}

// renumber replaces the line numbers of n and its descendants.
func (n *node) renumber(to func(line int) int) {
	n.line = to(n.line)
	for _, item := range n.items {
		item.renumber(to)
	}
	for i := range n.fields {
		n.fields[i].line = to(n.fields[i].line)
		n.fields[i].value.renumber(to)
	}
}
