package jobfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/base/textfile"
)

const (
	// maxChunk limits the text that must be parsed at once, such as one job.
	maxChunk = 8 << 20

	// maxPiece is the length at which a long line is read in pieces.
	maxPiece = 32 << 10
)

// A splitter cuts a job file into chunks between two jobs or two documents. It only guesses where
// those boundaries are. A wrong guess produces a chunk that [chunk.parse] refuses.
type splitter struct {
	size int // a chunk ends at the first boundary after this many bytes
	emit func(*chunk) error

	chunk        // the chunk being read
	next     int // line number of the next byte
	exports  openExports
	place    place
	midLine  bool
	detected bool // the format is known
	listAt   int  // offset in body of the first job of the list

	docAt  int // YAML: offset in body of the current document
	indent int // YAML: indentation of the list

	depth           int // JSON: open brackets
	quoted, escaped bool
	keyAt           int // JSON: offset in body of the latest string at depth 1
}

// A place is a position relative to the list of jobs in a document.
type place uint8

const (
	atStart place = iota
	beforeKey
	afterKey // after the key "jobs"
	inList
	afterList
)

// split calls emit for each chunk of r. The chunk is valid only during the call. split returns a
// [*splitError] if the file cannot be split.
func split(name string, r io.Reader, size int, emit func(*chunk) error) error {
	s := &splitter{size: size, emit: emit, next: 1}
	s.line, s.json = 1, strings.HasSuffix(strings.ToLower(name), ".json")
	pieces := bufio.NewReaderSize(textfile.Reader(r), maxPiece)
	for {
		piece, err := pieces.ReadSlice('\n')
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, bufio.ErrBufferFull) {
			return fmt.Errorf("cannot read the job file %s: %w", name, err)
		}
		if len(piece) == 0 {
			break
		}
		if err := s.read(piece); err != nil {
			return err
		}
	}
	if s.exports > 0 {
		return &splitError{problems: []error{&lineError{0, incompleteExport}}, final: true}
	}
	return s.cut(len(s.body))
}

func (s *splitter) read(piece []byte) (err error) {
	if !s.midLine {
		s.exports.read(piece)
	}
	if text := bytes.TrimLeft(piece, " \t\n"); !s.detected && len(text) > 0 {
		s.detected, s.json = true, s.json || text[0] == '{' || text[0] == '['
	}
	switch {
	case s.json:
		err = s.readJSON(piece)
	case s.midLine:
		s.body = append(s.body, piece...)
	default:
		err = s.beginLine(piece)
		s.body = append(s.body, piece...)
	}
	if s.midLine = !bytes.HasSuffix(piece, []byte("\n")); !s.midLine {
		s.next++
	}
	if err == nil && len(s.body) > maxChunk {
		return refuseSplit(s.line, fmt.Sprintf("no job ends in the next %d MiB", maxChunk>>20))
	}
	return err
}

// cut emits the first n bytes of the body as the end of a document.
func (s *splitter) cut(n int) error {
	c := s.chunk
	c.body = s.body[:n]
	err := s.emit(&c)
	s.chunk = chunk{json: s.json, body: s.body[n:], line: s.line + countLines(c.body)}
	s.listAt -= n
	s.docAt = 0
	return err
}

// cutList emits the body, which ends between two jobs, if it is large enough.
func (s *splitter) cutList() error {
	if len(s.body)-s.listAt < max(s.size, len(s.header)) {
		return nil
	}
	if !s.partial {
		if s.docAt > 0 {
			if err := s.cut(s.docAt); err != nil {
				return err
			}
		}
		s.partial, s.header, s.headerLine = true, slices.Clone(s.body[:s.listAt]), s.line
		s.body, s.line, s.listAt = s.body[s.listAt:], s.line+countLines(s.header), 0
	}
	c := s.chunk
	c.more = true
	err := s.emit(&c)
	s.body, s.line = s.body[:0], s.next
	return err
}

var yamlJobsKey = regexp.MustCompile(`^(jobs|"jobs"|'jobs') *:([ \t]+(#.*)?)?\n`)

// hasIndicator reports whether text starts with a YAML indicator such as "-".
func hasIndicator(text []byte, indicator string) bool {
	rest, ok := bytes.CutPrefix(text, []byte(indicator))
	return ok && (len(rest) == 0 || rest[0] == ' ' || rest[0] == '\t' || rest[0] == '\n')
}

// beginLine classifies a line of YAML before the line is added to the body.
func (s *splitter) beginLine(line []byte) (err error) {
	if text := bytes.TrimLeft(line, " \t\n"); len(text) == 0 || text[0] == '#' {
		return nil
	}
	text := bytes.TrimLeft(line, " ")
	indent, item := len(line)-len(text), hasIndicator(text, "-")
	switch {
	case hasIndicator(line, "---"):
		if s.partial || len(s.body) >= s.size {
			err = s.cut(len(s.body))
		}
		s.place, s.docAt = atStart, len(s.body)
	case s.place == afterList, s.place == inList && indent > s.indent:
	case s.place == inList && indent == s.indent && item:
		return s.cutList()
	case item && (s.place == atStart || s.place == afterKey):
		s.place, s.indent, s.listAt = inList, indent, len(s.body)
	case s.place == inList, s.place == afterKey:
		s.place = afterList
	case yamlJobsKey.Match(line):
		s.place = afterKey
	default:
		s.place = beforeKey
	}
	return err
}

// readJSON adds a piece of JSON to the body. It drops the comma at which it cuts the list.
func (s *splitter) readJSON(piece []byte) error {
	for _, b := range piece {
		switch {
		case s.escaped:
			s.escaped = false
		case s.quoted:
			s.escaped, s.quoted = b == '\\', b != '"'
		case b == ',' && s.place == inList && s.depth == len(s.closer) && len(s.body) > 0:
			if err := s.cutList(); err != nil {
				return err
			}
			if len(s.body) == 0 {
				continue
			}
		default:
			s.structure(b)
		}
		s.body = append(s.body, b)
	}
	return nil
}

var jsonJobsKey = regexp.MustCompile(`^"jobs"\s*:\s*$`)

// structure tracks a byte of JSON that is outside of strings.
func (s *splitter) structure(b byte) {
	switch b {
	case '"':
		if s.quoted = true; s.depth == 1 {
			s.keyAt = len(s.body)
		}
	case '[', '{':
		if b == '[' && s.place == atStart && (s.depth == 0 || s.depth == 1 && jsonJobsKey.Match(s.body[s.keyAt:])) {
			s.place, s.listAt, s.closer = inList, len(s.body)+1, "]}"[:s.depth+1]
		}
		s.depth++
	case ']', '}':
		if s.depth--; s.place == inList && s.depth < len(s.closer) {
			s.place = afterList
		}
	}
}

func countLines(text []byte) int { return bytes.Count(text, []byte("\n")) }

// A splitError reports a file that cannot be read in chunks. The file may still be valid as a whole.
type splitError struct {
	problems []error // each is a *lineError
	final    bool    // the file is also invalid as a whole
}

func (e *splitError) Error() string { return errors.Join(e.problems...).Error() }

func refuseSplit(line int, problem string) error {
	return &splitError{problems: []error{&lineError{line, problem}}}
}
