// Package textfile reads text files as saved by common editors, shells and spreadsheets. It accepts
// UTF-8, and UTF-16 with a byte-order mark, with any style of line ending. It never guesses an
// encoding.
//
// Use this package for every user-written file and for standard input, so that all commands accept
// the same encodings.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Reader returns a reader of r as UTF-8, with "\n" line endings and without byte-order marks. It
// does not validate the text, so the caller must use [Check] or a parser that rejects invalid bytes.
func Reader(r io.Reader) io.Reader {
	decoded := transform.NewReader(r, unicode.BOMOverride(transform.Nop))
	return transform.NewReader(decoded, lineEndings{}) // transform.Chain fails when a later link needs more input
}

// ReadAll reads at most limit bytes of text and returns it as UTF-8 with "\n" line endings. It
// returns a [*TooLargeError] if the text exceeds the limit, without reading a file whose size
// already shows that. It returns a [*NoTextError] if the input is not valid text.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	text, err := ReadUnchecked(r, limit)
	if err != nil {
		return nil, err
	}
	if invalid := Check(text); invalid != nil {
		return nil, invalid
	}
	return text, nil
}

// ReadUnchecked is like [ReadAll], but does not validate the text.
func ReadUnchecked(r io.Reader, limit int64) ([]byte, error) {
	size := int64(0)
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
	}
	const wide = 2 // UTF-16 takes up to twice as many bytes as UTF-8
	if size > wide*limit {
		return nil, &TooLargeError{limit}
	}
	var b bytes.Buffer
	b.Grow(int(size) + bytes.MinRead)
	if _, err := b.ReadFrom(io.LimitReader(Reader(r), limit+1)); err != nil {
		return nil, err
	}
	if int64(b.Len()) > limit {
		return nil, &TooLargeError{limit}
	}
	return b.Bytes(), nil
}

// Check returns the first problem of text, or nil if it has none. It looks for NUL characters first,
// because they are valid UTF-8 but are the usual sign of another Unicode encoding.
func Check(text []byte) *NoTextError {
	if before, _, found := bytes.Cut(text, []byte{0}); found {
		return &NoTextError{
			Line:    1 + bytes.Count(before, []byte("\n")),
			Problem: "has a NUL character, as in UTF-32, in UTF-16 without a byte-order mark or in padding",
			Remedy:  "save the file as UTF-8 without NUL characters",
		}
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) {
			return &NoTextError{Line: number, Text: string(line), Problem: "is not UTF-8", Remedy: "save the file as UTF-8"}
		}
	}
	if bytes.HasSuffix(text, []byte("\x1a")) { // it would become a part of the last value
		return &NoTextError{Line: number, Problem: "ends with a DOS end-of-file character (Ctrl-Z)", Remedy: "remove it"}
	}
	return nil
}

// ReadFile reads the named file as [ReadAll] does.
func ReadFile(name string, limit int64) ([]byte, error) { return open(name, limit, ReadAll) }

func open(name string, limit int64, read func(io.Reader, int64) ([]byte, error)) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // the file is read-only
	text, err := read(f, limit)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return text, nil
}

// maxSecret is the maximum size of a password file in bytes. It is far larger than any realistic
// password.
const maxSecret = 64 << 10

// Secret reads a file that contains only a password. It removes trailing newlines but keeps spaces.
func Secret(name string) (string, error) {
	text, err := ReadFile(name, maxSecret)
	if err != nil {
		return "", err
	}
	secret := strings.TrimRight(string(text), "\n")
	if secret == "" {
		return "", fmt.Errorf("%s is empty", name)
	}
	return secret, nil
}
