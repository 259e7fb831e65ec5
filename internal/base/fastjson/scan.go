// Package fastjson encodes and decodes JSON one value at a time, without reflection. It is for
// records that are read and written so often that encoding/json would dominate the CPU time.
// It also measures and indents JSON text without decoding it.
package fastjson

import (
	"encoding/json"
	"fmt"
)

// A Decoder reads JSON values from a byte slice. Errors are sticky: after the first error, all
// reads return zero values.
type Decoder struct {
	b   []byte
	i   int
	err *Error
}

// Decode returns a Decoder that reads from b.
func Decode(b []byte) Decoder { return Decoder{b: b} }

// Err returns the first error that the Decoder encountered, or nil.
func (d *Decoder) Err() error {
	if d.err == nil {
		return nil
	}
	return d.err
}

// Ahead returns up to n bytes of the remaining input without consuming them.
func (d *Decoder) Ahead(n int) []byte { return d.b[d.i:min(len(d.b), d.i+n)] }

// An Error describes a decoding failure and its position.
type Error struct {
	Field   string // path of the field, such as "runs[2].d"
	Problem string
	At      int // byte offset in the input
}

// Error returns "field: problem, at byte n".
func (e *Error) Error() string {
	if e.Field == "" {
		return fmt.Sprintf("%s, at byte %d", e.Problem, e.At)
	}
	return fmt.Sprintf("%s: %s, at byte %d", e.Field, e.Problem, e.At)
}

// Fail records an error at the current position, unless an error is already recorded.
func (d *Decoder) Fail(problem string) {
	if d.err == nil {
		d.err = &Error{Problem: problem, At: d.i}
	}
}

// Check calls Fail with problem if ok is false.
func (d *Decoder) Check(ok bool, problem string) { //nolint:revive // ok is an assertion, not a mode
	if !ok {
		d.Fail(problem)
	}
}

// Within prepends name to the field path of the recorded error, if any. Call it after reading the
// value of the named field.
func (d *Decoder) Within(name []byte) {
	if d.err != nil {
		const longest = 40 // keep the message short even if the stored name is long
		quoted := fmt.Sprintf("%.*q", longest, name)
		d.err.prefix(quoted[1 : len(quoted)-1])
	}
}

// WithinItem is like [Decoder.Within] for item n of an array.
func (d *Decoder) WithinItem(n int) {
	if d.err != nil {
		d.err.prefix(fmt.Sprintf("[%d]", n))
	}
}

func (e *Error) prefix(path string) {
	if e.Field != "" && e.Field[0] != '[' {
		path += "."
	}
	e.Field = path + e.Field
}

// peek skips white space and returns the next byte without consuming it. It returns 0 at the end of
// the input.
func (d *Decoder) peek() byte {
	if d.i < len(d.b) && d.b[d.i] > ' ' {
		return d.b[d.i]
	}
	return d.peekAfterSpace()
}

func (d *Decoder) peekAfterSpace() byte {
	for ; d.i < len(d.b); d.i++ {
		switch c := d.b[d.i]; c {
		case ' ', '\t', '\n', '\r':
		default:
			return c
		}
	}
	return 0
}

// Item advances to item n of an array or object and reports whether that item exists. first and
// last are the opening and closing delimiters. Call Item with n = 0, 1, ... until it returns false.
func (d *Decoder) Item(n int, first, last byte) bool {
	if d.err != nil {
		return false
	}
	c := d.peek()
	if n == 0 {
		if c != first {
			d.Fail(fmt.Sprintf("the value must begin with %c", first))
			return false
		}
		d.i++
		if d.peek() == last {
			d.i++
			return false
		}
		return true
	}
	if c != last && c != ',' {
		d.Fail(fmt.Sprintf("the value must continue with a comma or %c", last))
		return false
	}
	d.i++
	return c == ','
}

// Key reads a field name and the colon after it. The result may alias the input.
func (d *Decoder) Key() []byte {
	name := d.Quoted()
	if d.peek() != ':' {
		d.Fail("a field must be a name, a colon and a value")
		return nil
	}
	d.i++
	return name
}

// Text reads a string.
func (d *Decoder) Text() string { return string(d.Quoted()) }

// Quoted reads a string and returns its bytes. The result aliases the input unless the string
// contains escapes or non-ASCII characters.
func (d *Decoder) Quoted() []byte {
	if d.err != nil {
		return nil
	}
	if d.peek() != '"' {
		d.Fail("the value must be text")
		return nil
	}
	for i := d.i + 1; i < len(d.b); i++ {
		c := d.b[i]
		if c == '"' {
			s := d.b[d.i+1 : i]
			d.i = i + 1
			return s
		}
		if c == '\\' || c < ' ' || c >= 0x80 {
			return d.unescaped()
		}
	}
	d.Fail("the string has no closing quote")
	return nil
}

// unescaped reads a string that contains escapes or non-ASCII characters.
func (d *Decoder) unescaped() []byte {
	var s string
	if err := json.Unmarshal(d.Raw(), &s); err != nil {
		d.Fail("the value must be text")
	}
	return []byte(s)
}

// Raw reads any value and returns a copy of it.
func (d *Decoder) Raw() []byte {
	if d.err != nil {
		return nil
	}
	d.peek()
	n := extent(d.b[d.i:])
	v := d.b[d.i : d.i+n]
	if !json.Valid(v) {
		d.Fail("the value is not JSON")
		return nil
	}
	d.i += n
	return append([]byte(nil), v...)
}

// extent returns the length of the JSON value at the start of b. The result is unspecified if b
// does not start with a valid value.
func extent(b []byte) int {
	depth := 0
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '"':
			for i++; i < len(b) && b[i] != '"'; i++ {
				if b[i] == '\\' {
					i++
				}
			}
			if depth == 0 {
				return min(i+1, len(b))
			}
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth == 0 {
				return i + 1
			}
			if depth < 0 {
				return i
			}
		case ',', ' ', '\t', '\n', '\r':
			if depth == 0 {
				return i
			}
		}
	}
	return len(b)
}

// End records an error if anything other than white space remains.
func (d *Decoder) End() {
	if d.err == nil && (d.peek() != 0 || d.i < len(d.b)) {
		d.Fail("unexpected data after the record")
	}
}
