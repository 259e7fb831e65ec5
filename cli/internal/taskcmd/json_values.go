package taskcmd

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/belfry-io/belfry/internal/base/textfile"
)

// maxValue bounds the memory for the text of one task. It leaves room for the largest valid task
// with escapes and indentation.
const maxValue = 8 << 20

var errLongValue = errors.New("the task is larger than 8 MiB; store its data elsewhere, and put a reference in the payload")

var errOpenArray = errors.New(`the array does not end, so the file may be incomplete; add the missing tasks and "]"`)

// A valueReader reads a sequence of JSON values, or one array of them, and tracks their lines. A
// value may span several lines, as in the output of jq.
type valueReader struct {
	text    io.Reader
	decoder *jsontext.Decoder
	array   bool
	size    int64 // bytes read from text
	lines   int   // line endings read from text
	readErr error // the text could not be read, so syntax errors are meaningless
}

func newValueReader(text io.Reader) *valueReader {
	r := &valueReader{text: text}
	r.decoder = jsontext.NewDecoder(r, jsontext.AllowDuplicateNames(true)) // decodeTask names the duplicate
	r.array = r.decoder.PeekKind() == jsontext.KindBeginArray
	if r.array {
		_, _ = r.decoder.ReadToken() // the bracket
	}
	return r
}

// Read supplies the decoder.
func (r *valueReader) Read(p []byte) (int, error) {
	if r.size-r.decoder.InputOffset() > maxValue {
		return 0, errLongValue
	}
	n, err := r.text.Read(p)
	r.lines += countLines(p[:n])
	r.size += int64(n)
	if r.size > maxTaskFile {
		err = &textfile.TooLargeError{Limit: maxTaskFile}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		r.readErr = err
	}
	return n, err
}

// next returns the next value or a syntax error, with the line on which it starts. The value is valid
// until the next call. It returns io.EOF after the last value.
func (r *valueReader) next() (value jsontext.Value, line int, err error) {
	closed := r.array && r.decoder.PeekKind() == jsontext.KindEndArray
	if closed {
		_, _ = r.decoder.ReadToken() // the bracket
	}
	value, err = r.decoder.ReadValue()
	unread := r.decoder.UnreadBuffer()
	if err == nil {
		line = r.lineOf(unread) - countLines(value)
	} else {
		unread = bytes.TrimLeft(unread, ", \t\n")
		line = r.lineOf(unread)
	}
	syntax, invalid := errors.AsType[*jsontext.SyntacticError](err)
	if invalid {
		r.checkEncoding(syntax.ByteOffset)
	}
	switch {
	case errors.Is(err, errLongValue):
		err = errLongValue
	case closed && !errors.Is(err, io.EOF):
		err = errors.New("unexpected text after the tasks; " + objectRemedy)
	case !closed && r.array && err != nil && len(unread) == 0:
		err = errOpenArray
	case invalid:
		err = fmt.Errorf("invalid JSON: %w; %s", syntax.Err, objectRemedy)
	}
	return value, line, err
}

// checkEncoding sets readErr if the character at the offset of a syntax error is not text.
func (r *valueReader) checkEncoding(offset int64) {
	unread := r.decoder.UnreadBuffer()
	rest := unread[min(max(0, offset-r.decoder.InputOffset()), int64(len(unread))):]
	_, size := utf8.DecodeRune(rest)
	if noText := textfile.Check(rest[:size]); noText != nil {
		noText.Line = r.lineOf(rest)
		r.readErr = noText
	}
}

// lineOf returns the line on which rest starts, which is the end of the text read so far.
func (r *valueReader) lineOf(rest []byte) int { return 1 + r.lines - countLines(rest) }

func countLines(text []byte) int { return bytes.Count(text, []byte("\n")) }
