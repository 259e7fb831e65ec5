package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"unicode/utf8"
)

// maxPadding is the longest series of line endings and padding bytes that a stream accepts.
const maxPadding = 1 << 20

// Stream returns a reader of the text that [ReadAll] would return, but it needs only constant
// memory. The errors of ReadAll occur when the reader reaches their cause.
func Stream(r io.Reader, limit int64) io.Reader {
	chunks := bufio.NewScanner(Reader(r))
	chunks.Buffer(nil, maxPadding)
	chunks.Split(splitChunk)
	return &stream{chunks: chunks, limit: limit}
}

type stream struct {
	chunks *bufio.Scanner
	limit  int64
	size   int64 // bytes in the chunks so far
	lines  int   // line endings in the chunks so far
	unread []byte
	err    error
}

// Read implements [io.Reader].
func (s *stream) Read(p []byte) (int, error) {
	for len(s.unread) == 0 && s.err == nil {
		s.unread, s.err = s.next()
	}
	n := copy(p, s.unread)
	s.unread = s.unread[n:]
	return n, s.err
}

// next returns the next chunk of normalized and checked text.
func (s *stream) next() ([]byte, error) {
	more := s.chunks.Scan()
	switch err := s.chunks.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return nil, &NoTextError{Line: s.lines + 1, Problem: "is followed by 1 MiB of NUL characters or empty lines"}
	case err != nil:
		return nil, err
	case !more:
		return nil, io.EOF
	}
	s.size += int64(len(s.chunks.Bytes()))
	if s.size > s.limit {
		return nil, &TooLargeError{s.limit}
	}
	text := normalize(s.chunks.Bytes())
	if invalid, ok := errors.AsType[*NoTextError](check(text)); ok {
		invalid.Line += s.lines
		return nil, invalid
	}
	s.lines += bytes.Count(text, []byte("\n"))
	return text, nil
}

// splitChunk ends a chunk where normalize and check do not depend on the bytes that follow.
//
//nolint:revive // the signature is that of a bufio.SplitFunc
func splitChunk(data []byte, atEOF bool) (int, []byte, error) {
	if !atEOF {
		data = bytes.TrimRight(withoutPartialRune(data), "\r\n\x00\x1a")
	}
	if len(data) == 0 {
		return 0, nil, nil
	}
	return len(data), data, nil
}

func withoutPartialRune(data []byte) []byte {
	for i := max(0, len(data)-utf8.UTFMax); i < len(data); i++ {
		if !utf8.FullRune(data[i:]) {
			return data[:i]
		}
	}
	return data
}
