// Package textfile reads text files as saved by common editors, shells and spreadsheets. It accepts
// UTF-8 and UTF-16, with or without a byte-order mark, and any style of line ending.
//
// Use this package for every user-written file and for standard input, so that all commands accept
// the same encodings.
package textfile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Reader returns a reader that converts r to UTF-8 and removes the byte-order mark. It does not
// validate the text or change line endings. Use it for files that are read and validated line by
// line.
func Reader(r io.Reader) io.Reader {
	const mark = 2
	b := bufio.NewReader(r)
	head, _ := b.Peek(mark) // the first Read returns the error again
	return transform.NewReader(b, decoder(head))
}

// decoder selects a decoder from the first two bytes of the input. If there is no byte-order mark,
// it detects UTF-16 by the zero byte in the first ASCII character, as YAML does.
func decoder(head []byte) transform.Transformer {
	if len(head) > 1 {
		switch {
		case head[0] == 0 && head[1] != 0:
			return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
		case head[0] != 0 && head[1] == 0:
			return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
		}
	}
	return unicode.BOMOverride(transform.Nop)
}

// ReadAll reads at most limit bytes of text and returns it as UTF-8 with "\n" line endings. It
// returns a [*TooLargeError] if the text exceeds the limit, without reading a file whose size
// already shows that. It returns a [*NoTextError] if the input is not valid text.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	text, err := read(r, limit)
	if err != nil {
		return nil, err
	}
	return text, check(text)
}

func read(r io.Reader, limit int64) ([]byte, error) {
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
		return nil, err //nolint:wrapcheck // the caller names the input
	}
	if int64(b.Len()) > limit {
		return nil, &TooLargeError{limit}
	}
	return normalize(b.Bytes()), nil
}

// normalize converts line endings to "\n". It also removes trailing DOS end-of-file markers,
// trailing NUL padding, and the byte-order marks left inside concatenated files.
func normalize(text []byte) []byte {
	text = bytes.TrimRight(text, "\x00\x1a")
	if bytes.IndexByte(text, '\r') >= 0 {
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	if joined := []byte("\n\ufeff"); bytes.Contains(text, joined) {
		text = bytes.ReplaceAll(text, joined, []byte("\n"))
	}
	return text
}

// check returns a [*NoTextError] if text contains a NUL character or invalid UTF-8.
func check(text []byte) error {
	at, problem := bytes.IndexByte(text, 0), "has a NUL character, so the file may mix encodings"
	if !utf8.Valid(text) {
		at, problem = len(validPrefix(text)), "is not UTF-8 and may be in another encoding, such as Windows-1252"
	}
	if at < 0 {
		return nil
	}
	return &NoTextError{Line: 1 + bytes.Count(text[:at], []byte("\n")), Problem: problem}
}

func validPrefix(text []byte) []byte {
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && size == 1 {
			return text[:i]
		}
		i += size
	}
	return text
}

// ReadFile reads the named file as [ReadAll] does.
func ReadFile(name string, limit int64) ([]byte, error) { return open(name, limit, ReadAll) }

func open(name string, limit int64, read func(io.Reader, int64) ([]byte, error)) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err //nolint:wrapcheck // the error already names the file and the operation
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
