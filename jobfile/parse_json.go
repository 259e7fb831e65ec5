package jobfile

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"
)

// A jsonReader parses JSON into nodes. The YAML parser cannot be used for this, because it does not
// handle all JSON that contains tabs, surrogate pairs or escaped slashes.
type jsonReader struct {
	data   []byte
	dec    *jsontext.Decoder
	budget budget
	line   int // line number at offset
	offset int
}

// A lineError is a parse error with a line number.
type lineError struct {
	line    int
	problem string
}

func (e *lineError) Error() string { return fmt.Sprintf("line %d: %s", e.line, e.problem) }

// parseJSON parses a single JSON value and rejects trailing data, duplicate keys and invalid Unicode.
// Its errors have type *lineError.
func parseJSON(data []byte) (*node, error) {
	r := &jsonReader{data: data, dec: jsontext.NewDecoder(bytes.NewReader(data)), budget: budgetFor(data), line: 1}
	n, err := r.value(0)
	if err != nil {
		return nil, err
	}
	if rest := bytes.TrimLeft(data[r.dec.InputOffset():], " \t\r\n"); len(rest) > 0 {
		return nil, &lineError{r.lineAt(int64(len(data) - len(rest))), "unexpected data after the first JSON value; put all jobs into one list"}
	}
	return n, nil
}

// lineAt returns the line number at a byte offset. It counts lines incrementally, because offsets
// only increase until an error ends the parse.
func (r *jsonReader) lineAt(offset int64) int {
	end := min(int(offset), len(r.data))
	if end > r.offset {
		r.line += bytes.Count(r.data[r.offset:end], []byte{'\n'})
		r.offset = end
	}
	return r.line
}

const truncatedJSON = "unexpected end of JSON input"

func (r *jsonReader) token() (jsontext.Token, int, error) {
	t, err := r.dec.ReadToken()
	if err == nil {
		return t, r.lineAt(r.dec.InputOffset()), nil
	}
	size := int64(len(r.data))
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok || errors.Is(err, io.ErrUnexpectedEOF) { // the input is in memory, so the only other error is its end
		return t, 0, &lineError{r.lineAt(size), truncatedJSON}
	}
	at := min(syntax.ByteOffset, size)
	if errors.Is(err, jsontext.ErrDuplicateName) {
		return t, 0, &lineError{r.lineAt(at), fmt.Sprintf("duplicate key %q; remove one of the two", shorten(syntax.JSONPointer.LastToken()))}
	}
	return t, 0, &lineError{r.lineAt(at), syntax.Err.Error() + hint(r.data[at:])}
}

// hint returns a remedy for common JSON syntax errors: comments, trailing commas and single quotes.
// rest is the input from the invalid character on. hint returns "" for other errors.
func hint(rest []byte) string {
	switch {
	case jsonComment.Match(rest):
		return "; JSON does not allow comments, so delete the comment"
	case trailingComma.Match(rest):
		return "; delete the trailing comma"
	case bytes.HasPrefix(rest, []byte("'")):
		return "; use double quotes for strings"
	}
	return ""
}

var (
	jsonComment   = regexp.MustCompile(`^[/#]`)
	trailingComma = regexp.MustCompile(`^,\s*[]}]`)
)

func (r *jsonReader) value(depth int) (*node, error) {
	t, line, err := r.token()
	if err != nil {
		return nil, err
	}
	n := &node{line: line}
	switch t.Kind() { //nolint:exhaustive // the decoder rejects a closing delimiter in place of a value
	case jsontext.KindNull:
		n.kind = kindNull
	case jsontext.KindTrue, jsontext.KindFalse:
		n.kind, n.text = kindBool, t.String()
	case jsontext.KindNumber:
		n.kind, n.text = kindNumber, t.String()
	case jsontext.KindString:
		n.kind, n.text = kindText, t.String()
	case jsontext.KindBeginArray:
		n.kind = kindList
	case jsontext.KindBeginObject:
		n.kind = kindObject
	}
	if err := r.budget.spend(depth, n.text); err != nil {
		return nil, &lineError{line, err.Error()}
	}
	switch n.kind {
	case kindList:
		return n, r.list(n, depth)
	case kindObject:
		return n, r.object(n, depth)
	case kindNull, kindBool, kindNumber, kindText:
	}
	return n, nil
}

func (r *jsonReader) list(n *node, depth int) error {
	for r.dec.PeekKind() != jsontext.KindEndArray {
		item, err := r.value(depth + 1)
		if err != nil {
			return err
		}
		n.items = append(n.items, item)
	}
	_, _, err := r.token()
	return err
}

func (r *jsonReader) object(n *node, depth int) error {
	for r.dec.PeekKind() != jsontext.KindEndObject {
		t, line, err := r.token()
		if err != nil {
			return err
		}
		name := t.String() // the decoder rejects a key that is not a string
		v, err := r.value(depth + 1)
		if err != nil {
			return err
		}
		n.fields = append(n.fields, field{name, line, v})
	}
	_, _, err := r.token()
	return err
}
