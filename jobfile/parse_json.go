package jobfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
)

// A jsonReader parses JSON into nodes. The YAML parser cannot be used for this, because it does not
// handle all JSON that contains tabs, surrogate pairs or escaped slashes.
type jsonReader struct {
	data   []byte
	dec    *json.Decoder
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

// parseJSON parses a single JSON value and rejects trailing data. Its errors have type *lineError.
func parseJSON(data []byte) (*node, error) {
	r := &jsonReader{data: data, dec: json.NewDecoder(bytes.NewReader(data)), budget: budgetFor(data), line: 1}
	r.dec.UseNumber()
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

func (r *jsonReader) token() (json.Token, int, error) {
	t, err := r.dec.Token()
	if err == nil {
		return t, r.lineAt(r.dec.InputOffset()), nil
	}
	size := int64(len(r.data))
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok || syntax.Error() == truncatedJSON { // the input is in memory, so the only other error is its end
		return nil, 0, &lineError{r.lineAt(size), truncatedJSON}
	}
	at := min(max(syntax.Offset-1, 0), size) // the offset is after the invalid character
	return nil, 0, &lineError{r.lineAt(at), err.Error() + hint(r.data[at:])}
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
	switch v := t.(type) {
	case nil:
		n.kind = kindNull
	case bool:
		n.kind, n.text = kindBool, strconv.FormatBool(v)
	case json.Number:
		n.kind, n.text = kindNumber, v.String()
	case string:
		n.kind, n.text = kindText, v
	case json.Delim:
		n.kind = kindObject
		if v == '[' {
			n.kind = kindList
		}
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
	for r.dec.More() {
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
	seen := make(map[string]int)
	for r.dec.More() {
		t, line, err := r.token()
		if err != nil {
			return err
		}
		name, _ := t.(string) // the decoder rejects any other key
		if first, twice := seen[name]; twice {
			return &lineError{line, duplicateKey(name, first)}
		}
		seen[name] = line
		v, err := r.value(depth + 1)
		if err != nil {
			return err
		}
		n.fields = append(n.fields, field{name, line, v})
	}
	_, _, err := r.token()
	return err
}
