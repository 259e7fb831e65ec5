package jobfile

import (
	"fmt"

	"github.com/belfry-io/belfry/core"
)

const payloadField = "payload"

// checkLiterals reports the values in a payload that the conversion from YAML to JSON would alter. A
// payload has no schema that could tell a telephone number from an integer, or ~ from a directory.
func (e *entry) checkLiterals(n *node) {
	if n.written != "" && !e.full() {
		e.addParts(n.line, e.id, &core.FieldError{
			Field:   payloadField,
			Problem: fmt.Sprintf("YAML reads %s as %s", shorten(n.written), n.json()),
			Remedy:  fmt.Sprintf("write %q for text, or else %s", shorten(n.written), n.json()),
		})
	}
	for _, item := range n.items {
		e.checkLiterals(item)
	}
	for _, f := range n.fields {
		e.checkLiterals(f.value)
	}
}
