package taskcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxValue bounds the memory for the text of one task. It leaves room for the largest valid task
// with escapes and indentation.
const maxValue = 8 << 20

var errLongValue = errors.New("the task is larger than 8 MiB; store its data elsewhere, and put a reference in the payload")

// A valueReader reads a sequence of JSON values, or one array of them, and tracks their lines. A
// value may span several lines, as in the output of jq.
type valueReader struct {
	text    io.Reader
	decoder *json.Decoder
	array   bool
	size    int64     // bytes passed to the decoder
	lines   lineCount // line endings read from text
	readErr error     // the text could not be read, so syntax errors are meaningless
}

// A lineCount counts the line endings that are written to it.
type lineCount int

// Write implements [io.Writer].
func (c *lineCount) Write(p []byte) (int, error) {
	*c += lineCount(bytes.Count(p, []byte("\n")))
	return len(p), nil
}

func newValueReader(text io.Reader) *valueReader {
	r := &valueReader{text: text}
	r.decoder = json.NewDecoder(r)
	r.array = r.decoder.More() && strings.HasPrefix(r.upcoming(), "[")
	if r.array {
		_, _ = r.decoder.Token() // the bracket
	}
	return r
}

// Read supplies the decoder.
func (r *valueReader) Read(p []byte) (int, error) {
	if r.size-r.decoder.InputOffset() > maxValue {
		return 0, errLongValue
	}
	n, err := r.text.Read(p)
	r.size += int64(n)
	_, _ = r.lines.Write(p[:n])
	if err != nil && !errors.Is(err, io.EOF) {
		r.readErr = err
	}
	return n, err //nolint:wrapcheck // the decoder compares it with io.EOF
}

// next returns the next value or a syntax error, with the line on which it starts. It returns io.EOF
// after the last value.
func (r *valueReader) next() (value json.RawMessage, line int, err error) {
	if !r.decoder.More() {
		line, err = r.end()
		return nil, line, err
	}
	switch err := r.decoder.Decode(&value); {
	case errors.Is(err, errLongValue):
		return nil, r.upcomingLine(), errLongValue
	case err != nil && r.array && r.upcomingValue() == "":
		return nil, r.upcomingLine(), errOpenArray
	case err != nil:
		return nil, r.upcomingLine(), fmt.Errorf("invalid JSON: %w; %s", err, objectRemedy)
	}
	var later lineCount
	_, _ = later.Write(value)
	_, _ = io.Copy(&later, r.decoder.Buffered())
	return value, 1 + int(r.lines-later), nil
}

var errOpenArray = errors.New(`the array does not end, so the file may be incomplete; add the missing tasks and "]"`)

// end checks the text after the last value.
func (r *valueReader) end() (line int, err error) {
	if r.array {
		if _, err := r.decoder.Token(); err != nil {
			return r.upcomingLine(), errOpenArray
		}
		r.decoder.More() // reads up to any further text
	}
	line = r.upcomingLine()
	if _, err := r.decoder.Token(); !errors.Is(err, io.EOF) {
		return line, errors.New("unexpected text after the tasks; " + objectRemedy)
	}
	return line, io.EOF
}

// upcoming returns the text that the decoder has read ahead.
func (r *valueReader) upcoming() string {
	text, _ := io.ReadAll(r.decoder.Buffered())
	return strings.TrimLeft(string(text), " \t\n")
}

// upcomingValue is like upcoming, but starts after a comma.
func (r *valueReader) upcomingValue() string { return strings.TrimLeft(r.upcoming(), ", \t\n") }

// upcomingLine returns the line on which the next value starts.
func (r *valueReader) upcomingLine() int {
	return 1 + int(r.lines) - strings.Count(r.upcomingValue(), "\n")
}
