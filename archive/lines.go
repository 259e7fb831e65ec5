package archive

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
)

const (
	bytesPerSearch = 64 << 20
	maxLine        = 4 << 10
	maxLines       = 1000
	defaultLines   = 200
)

// A LinesQuery selects lines of a log.
type LinesQuery struct {
	LogQuery

	From   int64  `json:"from"`             // number of the first line; the first line of a log is 1
	Limit  int    `json:"limit"`            // maximum number of lines, up to 1,000; default: 200
	Search string `json:"search,omitempty"` // select only lines that contain this text, ignoring ASCII case
}

// A LinesPage is the result of a [LinesQuery]. A search pauses after about 64 MiB, so a page can be
// empty although Next is set.
type LinesPage struct {
	Log   Log    `json:"log"`
	Lines []Line `json:"lines"`
	Next  int64  `json:"next"` // From of the next page; 0 at the end of the log
}

// A Line is one line of a log, without the newline.
type Line struct {
	Number int64  `json:"number"`
	Text   string `json:"text"`          // the first 4 KiB, as valid UTF-8
	Cut    bool   `json:"cut,omitempty"` // the line is longer than Text
}

// lines returns the lines of an indexed log that q selects.
func (a *Archive) lines(ctx context.Context, x *index, q *LinesQuery) (LinesPage, error) {
	if len(q.Search) > maxLine || strings.Contains(q.Search, "\n") {
		return LinesPage{}, invalid("search", "the text is longer than 4 KiB or contains a newline", "search for a part of one line")
	}
	from, limit := max(q.From, 1), min(cmp.Or(max(q.Limit, 0), defaultLines), maxLines)
	s := &lineScanner{from: from, limit: limit, search: appendLower(nil, []byte(q.Search)), found: []Line{}}
	first := slices.IndexFunc(x.chunks, func(c chunk) bool { return c.line+c.lines+1 >= from })
	if first < 0 {
		first = len(x.chunks)
	}
	var read, end int64
	for c, err := range a.contents(ctx, x, first) {
		if err != nil {
			return LinesPage{}, err
		}
		if c.offset != end || read == 0 {
			s.jump(c.line + 1)
		}
		s.scan(c.data)
		end = c.end()
		read += c.size
		if (s.full() || read >= bytesPerSearch && s.number > from) && s.number <= x.Lines {
			return LinesPage{Log: x.Log, Lines: s.found, Next: s.number}, nil
		}
	}
	if len(s.text) > 0 {
		s.endLine()
	}
	return LinesPage{Log: x.Log, Lines: s.found}, nil
}

// A lineScanner splits chunks into lines and collects the selected lines. It uses constant memory
// however long a line is.
type lineScanner struct {
	from   int64
	limit  int
	search []byte // in lower case
	found  []Line

	number  int64 // of the current line
	line    Line
	text    []byte // start of the current line
	window  []byte // end of the current line in lower case, for matches that span chunks
	matched bool
}

func (s *lineScanner) full() bool { return len(s.found) >= s.limit }

// jump continues in the given line after a gap.
func (s *lineScanner) jump(number int64) {
	s.line.Cut, s.window = len(s.text) > 0, s.window[:0]
	if number != s.number && len(s.text) > 0 && !s.full() {
		s.endLine()
	}
	s.number = number
}

func (s *lineScanner) scan(data []byte) {
	for len(data) > 0 && !s.full() {
		part, rest, ended := bytes.Cut(data, []byte{'\n'})
		if data = rest; s.number >= s.from {
			s.extend(part)
		}
		if ended {
			s.endLine()
		}
	}
}

func (s *lineScanner) extend(part []byte) {
	n := min(len(part), maxLine-len(s.text))
	s.text, s.line.Cut = append(s.text, part[:n]...), s.line.Cut || n < len(part)
	if s.matched = s.matched || len(s.search) == 0; !s.matched {
		s.window = appendLower(s.window, part)
		s.matched = bytes.Contains(s.window, s.search)
		s.window = append(s.window[:0], s.window[max(0, len(s.window)-len(s.search)):]...)
	}
}

func (s *lineScanner) endLine() {
	if s.matched {
		s.line.Number, s.line.Text = s.number, strings.ToValidUTF8(string(s.text), "\uFFFD")
		s.found = append(s.found, s.line)
	}
	s.number++
	s.line, s.text, s.window, s.matched = Line{}, s.text[:0], s.window[:0], false
}

// appendLower appends text with its ASCII letters in lower case. Unlike [bytes.ToLower], it
// preserves characters that are split between chunks.
func appendLower(to, text []byte) []byte {
	to = append(to, text...)
	for i := len(to) - len(text); i < len(to); i++ {
		if 'A' <= to[i] && to[i] <= 'Z' {
			to[i] += 'a' - 'A'
		}
	}
	return to
}
