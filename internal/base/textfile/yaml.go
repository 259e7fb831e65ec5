package textfile

import (
	"bytes"
	"fmt"
	"strings"
)

const (
	// maxValues limits the list items and object fields of a whole file.
	maxValues = 1 << 22

	// A list or object with more than maxTinyValues entries must average at least tinyValue bytes
	// per entry. Valid files pass, because the largest allowed payload has fewer entries and every
	// job takes more bytes.
	maxTinyValues = 250_000
	tinyValue     = 32

	// A file with more than maxDenseValues values must average at least denseValue bytes per value,
	// regardless of nesting. The fields of real jobs take more bytes than that.
	maxDenseValues = 1_500_000
	denseValue     = 10

	// maxNesting is the depth at which the YAML and JSON parsers fail.
	maxNesting = 10_000
)

// A TooManyValuesError reports YAML or JSON that would take too much memory to parse.
type TooManyValuesError struct {
	Line    int
	Problem string // includes the remedy
}

// Error returns the line, the limit and the remedy.
func (e *TooManyValuesError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Problem) }

// CheckYAML returns a [*TooManyValuesError] if a YAML or JSON text has too many values. Call it on
// the result of [ReadAll] before parsing: the YAML parser builds a whole document in memory, at
// about 200 bytes per value. CheckYAML does not validate syntax or expand aliases.
func CheckYAML(text []byte) error {
	s := valueCounter{text: text, open: []collection{{column: -1}}, keyColumn: -1}
	for s.skipSpace(); s.at < len(text) && s.problem == ""; s.skipSpace() {
		s.token()
	}
	if s.problem == "" {
		return nil
	}
	return &TooManyValuesError{1 + bytes.Count(text[:s.lineStart], []byte("\n")), s.problem}
}

// A collection is a list, an object or the stream of documents.
type collection struct {
	column, start, entries int
	flow                   bool // written in brackets
}

// A valueCounter scans YAML just closely enough to tell structure from strings and comments.
type valueCounter struct {
	text          []byte
	at, lineStart int
	keyColumn     int  // where a key may have started on this line, or -1
	expectEntry   bool // the last token was an opening bracket or a comma
	open          []collection
	values        int
	problem       string
}

func (s *valueCounter) top() *collection { return &s.open[len(s.open)-1] }
func (s *valueCounter) column() int      { return s.at - s.lineStart }

func (s *valueCounter) spaceAt(i int) bool {
	return i >= len(s.text) || s.text[i] == ' ' || s.text[i] == '\n' || s.text[i] == '\t' || s.text[i] == '\r'
}

func (s *valueCounter) skipSpace() {
	for ; s.at < len(s.text) && s.spaceAt(s.at); s.at++ {
		if s.text[s.at] == '\n' {
			s.lineStart, s.keyColumn = s.at+1, -1
		}
	}
}

func (s *valueCounter) skipTo(chars string) {
	if n := bytes.IndexAny(s.text[s.at:], chars); n >= 0 {
		s.at += n
	} else {
		s.at = len(s.text)
	}
}

func (s *valueCounter) atDocument() bool {
	return s.column() == 0 && bytes.HasPrefix(s.text[s.at:], []byte("---")) && s.spaceAt(s.at+len("---"))
}

func (s *valueCounter) token() {
	switch c, flow := s.text[s.at], s.top().flow; {
	case c == '#':
		s.skipTo("\n")
	case s.atDocument():
		s.open = s.open[:1]
		s.count()
		s.at += len("---")
	case flow && (c == ']' || c == '}'):
		s.open, s.expectEntry = s.open[:len(s.open)-1], false
		s.at++
	case s.expectEntry:
		s.expectEntry = false
		s.count()
	case flow && (c == ',' || c == ':' || c == '?'):
		s.expectEntry = c == ','
		s.at++
	case !flow && (c == '-' || c == '?' || c == ':') && s.spaceAt(s.at+1):
		s.blockEntry()
	default:
		s.value(c)
	}
}

func (s *valueCounter) value(first byte) {
	if s.keyColumn < 0 {
		s.keyColumn = s.column()
	}
	s.at++
	switch first {
	case '[', '{':
		s.push(collection{column: -1, start: s.at, flow: true})
		s.expectEntry = true
	case '"', '\'':
		s.skipQuoted(first)
	case '&', '*', '!':
		s.skipTo(" \t\n,]}")
	case '|', '>':
		s.skipTo("\n")
		for s.scalarContinues() {
			s.skipTo("\n")
		}
	default:
		s.skipPlain()
	}
}

// skipQuoted treats a doubled single quote as two adjacent strings, which gives the same count.
func (s *valueCounter) skipQuoted(quote byte) {
	for ; s.at < len(s.text) && s.text[s.at] != quote; s.at++ {
		if quote == '"' && s.text[s.at] == '\\' {
			s.at++
		}
	}
	s.at++
}

func (s *valueCounter) skipPlain() {
	for flow := s.top().flow; s.at < len(s.text); s.at++ {
		if s.text[s.at] == '\n' && !s.scalarContinues() {
			return
		}
		c := s.text[s.at]
		if c == ':' && s.spaceAt(s.at+1) || c == '#' && s.spaceAt(s.at-1) || flow && strings.IndexByte(",[]{}", c) >= 0 {
			return
		}
	}
}

// scalarContinues moves to the next non-blank line and reports whether it continues a scalar.
func (s *valueCounter) scalarContinues() bool {
	s.skipSpace()
	return s.at < len(s.text) && s.column() > s.top().column && !s.atDocument()
}

// blockEntry counts an entry in the collection that its indentation selects.
func (s *valueCounter) blockEntry() {
	column := s.column()
	if s.keyColumn >= 0 {
		column = s.keyColumn
	}
	for s.top().column > column {
		s.open = s.open[:len(s.open)-1]
	}
	if s.top().column < column {
		s.push(collection{column: column, start: s.at})
	}
	s.count()
	s.at, s.keyColumn = s.at+1, -1
}

func (s *valueCounter) push(c collection) {
	if s.open = append(s.open, c); len(s.open) > maxNesting {
		s.problem = fmt.Sprintf("values are nested more than %d levels deep; check the brackets", maxNesting)
	}
}

func (s *valueCounter) count() {
	c := s.top()
	c.entries++
	s.values++
	switch {
	case s.values > maxValues:
		s.problem = fmt.Sprintf("the file has more than %d values; split the file", maxValues)
	case s.values > maxDenseValues && len(s.text) < s.values*denseValue:
		s.problem = fmt.Sprintf("the file has more than %d short values; check that this is the right file, or split the file", maxDenseValues)
	case c.entries > maxTinyValues && s.at-c.start < c.entries*tinyValue:
		s.problem = fmt.Sprintf("a list or object has more than %d short values; check that this is the right file, or split the file", maxTinyValues)
	}
}
