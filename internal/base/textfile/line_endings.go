package textfile

import (
	"bytes"

	"golang.org/x/text/transform"
)

// lineEndings converts "\r\n" and "\r" to "\n". It also drops a byte-order mark at the start of a
// later line, where the concatenation of files leaves one.
type lineEndings struct{ transform.NopResetter }

// Transform implements [transform.Transformer].
func (lineEndings) Transform(dst, src []byte, atEOF bool) (written, read int, _ error) {
	for read < len(src) {
		rest := src[read:]
		end := bytes.IndexAny(rest, "\r\n")
		if end < 0 {
			end = len(rest)
		}
		switch {
		case written == len(dst):
			return written, read, transform.ErrShortDst
		case end > 0:
			n := copy(dst[written:], rest[:end])
			written += n
			read += n
		case len(rest) < len("\r\n\ufeff") && !atEOF:
			return written, read, transform.ErrShortSrc
		default:
			if bytes.HasPrefix(rest, []byte("\r\n")) {
				rest = rest[1:]
			}
			dst[written] = '\n'
			written++
			read = len(src) - len(bytes.TrimPrefix(rest[1:], []byte("\ufeff")))
		}
	}
	return written, read, nil
}
