package jobfile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/internal/base/textutil"
)

const (
	// maxDepth limits the nesting of values, and therefore the recursion depth.
	maxDepth = 500

	// maxExpanded limits the memory, in bytes, that a file's values use after alias expansion.
	// valueCost is the estimated overhead of one value in addition to its text.
	maxExpanded = 4 * MaxLength
	valueCost   = 64
)

type kind uint8

const (
	kindNull kind = iota
	kindBool
	kindNumber
	kindText
	kindList
	kindObject
)

// A node is a parsed YAML or JSON value together with its line number.
type node struct {
	kind   kind
	line   int
	text   string // value of a string, or the JSON encoding of a number or boolean
	items  []*node
	fields []field

	// written is the YAML text of a number or null that JSON writes differently, such as +1 or ~. Its
	// author may have meant text.
	written string

	broken     bool // the value or a part of it failed to parse; the error is already reported
	incomplete bool // the object is missing fields because they failed to parse
}

type field struct {
	name  string
	line  int
	value *node
}

// get returns the value of a field, or nil.
func (n *node) get(name string) *node {
	if n == nil {
		return nil
	}
	for _, f := range n.fields {
		if f.name == name {
			return f.value
		}
	}
	return nil
}

// without returns a copy of the object n without the named field.
func (n *node) without(name string) *node {
	rest := *n
	rest.fields = slices.DeleteFunc(slices.Clone(n.fields), func(f field) bool { return f.name == name })
	return &rest
}

// describe describes the value for an error message, for example `"5s" (text)` or `a list`.
func (n *node) describe() string {
	switch n.kind {
	case kindNull:
		return "null"
	case kindBool:
		return n.text + " (a boolean)"
	case kindNumber:
		return cmp.Or(n.written, n.text) + " (a number)"
	case kindText:
		return fmt.Sprintf("%q (text)", shorten(n.text))
	case kindList:
		return "a list"
	case kindObject:
		return "an object"
	}
	return "nothing"
}

func shorten(s string) string { return textutil.Excerpt(s, 60) }

// json returns the value as canonical JSON.
func (n *node) json() []byte { return n.append(nil) }

func (n *node) append(b []byte) []byte {
	switch n.kind {
	case kindNull:
		return append(b, "null"...)
	case kindBool, kindNumber:
		return append(b, n.text...)
	case kindText:
		return appendText(b, n.text)
	case kindList:
		b = append(b, '[')
		for i, item := range n.items {
			if i > 0 {
				b = append(b, ',')
			}
			b = item.append(b)
		}
		return append(b, ']')
	case kindObject:
		b = append(b, '{')
		for i, f := range n.fields {
			if i > 0 {
				b = append(b, ',')
			}
			b = append(appendText(b, f.name), ':')
			b = f.value.append(b)
		}
		return append(b, '}')
	}
	return b
}

func appendText(b []byte, s string) []byte {
	quoted, err := json.Marshal(s)
	if err != nil {
		return b // unreachable, because every string can be encoded as JSON
	}
	return append(b, quoted...)
}

// A budget tracks how many more bytes of memory a file's values may use.
type budget struct{ left, whole int }

// budgetFor returns a memory budget that grows with the size of the file. The budget is needed
// because a few lines of YAML aliases can expand to billions of values.
func budgetFor(data []byte) budget {
	n := min(maxExpanded, valueCost*len(data)+16<<20)
	return budget{n, n}
}

// spend charges one value to the budget. It returns an error if the budget is exhausted or the
// value is nested too deeply.
func (b *budget) spend(depth int, text string) error {
	b.left -= valueCost + len(text)
	switch {
	case depth > maxDepth:
		return fmt.Errorf("values are nested more than %d levels deep", maxDepth)
	case b.left < 0:
		return fmt.Errorf("the values take more than %d MiB after expanding aliases; split the file", b.whole>>20)
	}
	return nil
}
