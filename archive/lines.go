package archive

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/belfry-io/belfry/internal/termtext"
)

const (
	bytesPerSearch = 64 << 20
	maxLine        = 4 << 10
	maxLines       = 1000
	defaultLines   = 200
	maxContext     = 10
	spansPerPage   = 50_000 // a page of very colorful lines ends early
)

// A LinesQuery selects lines of a log.
type LinesQuery struct {
	LogQuery

	From    int64  `json:"from"`              // number of the first line; the first line of a log is 1
	Limit   int    `json:"limit"`             // maximum number of lines, up to 1,000; default: 200
	Search  string `json:"search,omitempty"`  // select only lines whose visible text contains this text, ignoring ASCII case
	Context int    `json:"context,omitempty"` // number of lines before and after each match in [LinesPage.Styled], up to 10
}

// A LinesPage is the result of a [LinesQuery]. A page ends after about 64 MiB or 512 objects, so it
// can be short or empty although Next is set. A search always reads the page's first line to its end.
// Without a search, only the two ends of a line of more than 8 MiB or 256 objects are read.
type LinesPage struct {
	Log    Log          `json:"log"`
	Lines  []Line       `json:"lines"`
	Styled []StyledLine `json:"styled,omitempty"` // Lines and their context lines, for display
	Next   int64        `json:"next"`             // From of the next page; 0 at the end of the log
}

// A Line is one line of a log as a terminal would show it, without the newline and without colors.
type Line struct {
	Number int64  `json:"number"`
	Text   string `json:"text"`          // the first 4 KiB or, if they lack the match of a search, up to 4 KiB around it
	Cut    bool   `json:"cut,omitempty"` // the line is longer than Text
}

// A StyledLine is a [Line] with its colors and the matches of a search.
type StyledLine struct {
	Number   int64  `json:"number"`
	Spans    []Span `json:"spans,omitempty"`
	CutStart bool   `json:"cut_start,omitempty"` // the line has more text before Spans
	CutEnd   bool   `json:"cut_end,omitempty"`   // the line has more text after Spans
	Context  bool   `json:"context,omitempty"`   // the line is next to a match, but has none
}

// A Span is a run of text with one style. Its colors are encoded as "#rrggbb".
type Span = termtext.Span

func (q *LinesQuery) validate() error {
	if len(q.Search) > maxLine || strings.Contains(q.Search, "\n") {
		return invalid("search", "the text is longer than 4 KiB or contains a newline", "search for a part of one line")
	}
	if !utf8.ValidString(q.Search) {
		return invalid("search", "the text is not valid UTF-8", "encode the text as UTF-8")
	}
	if q.Context < 0 || q.Context > maxContext {
		return invalid("context", "the number of context lines is out of range", "use a number from 0 to 10")
	}
	return nil
}

// lines returns the lines of an indexed log that q selects.
func (a *Archive) lines(ctx context.Context, x *index, q *LinesQuery) (LinesPage, error) {
	if err := q.validate(); err != nil {
		return LinesPage{}, err
	}
	s := newLineScanner(q, &x.Log)
	first := slices.IndexFunc(x.chunks, func(c chunk) bool { return c.last >= s.from })
	if first < 0 {
		first = len(x.chunks)
	}
	selected := x.chunks[first:]
	var resumes map[int64]int64
	if q.Search == "" {
		selected, resumes = abridge(selected)
	}
	var read, end int64
	for c, err := range a.contents(ctx, &x.Log, selected) {
		if err != nil {
			return LinesPage{}, err
		}
		switch changed, resumed := resumes[c.offset]; {
		case resumed:
			s.scanAfterOmission(&c, changed)
		case c.offset != end, read == 0:
			s.scanAfterGap(&c)
		default:
			s.scanChunk(&c, 0)
		}
		end = c.end()
		read += c.size
		pause := read >= bytesPerSearch || c.requests >= requestsPerPage
		if (s.done || pause && s.number > s.from) && s.number <= x.Lines {
			s.page.Next = s.number
			return s.page, nil
		}
	}
	s.renderer.Flush()
	if !s.done && s.number == x.Lines && read > 0 && end == x.Size {
		s.addRow(nil, false) // the stored count can include a last line that has only escape sequences
	}
	if s.done && s.number <= x.Lines {
		s.page.Next = s.number
	}
	return s.page, nil
}

// A lineScanner renders chunks and collects the selected lines. It uses constant memory however long
// a line is.
type lineScanner struct {
	from     int64
	limit    int
	context  int
	renderer *termtext.Renderer
	redraws  bool // the output moves the cursor between lines

	page  LinesPage
	spans int  // in page
	done  bool // the page ends before the current line

	number  int64 // of the current line
	current excerpt
	gap     bool      // a gap interrupts the current line
	before  []excerpt // the latest lines that are not in page, oldest first
	after   int       // number of context lines that the latest match still needs

	unread   int64          // the lines before this one started in output that is missing
	abridged map[int64]bool // lines in the renderer whose output has not all been read
}

func newLineScanner(q *LinesQuery, log *Log) *lineScanner {
	s := &lineScanner{
		from:     max(q.From, 1),
		limit:    min(cmp.Or(max(q.Limit, 0), defaultLines), maxLines),
		page:     LinesPage{Log: *log, Lines: []Line{}},
		redraws:  log.Redraws > 0,
		abridged: map[int64]bool{},
		current:  excerpt{search: lowerASCII([]byte(q.Search))},
	}
	if q.Search != "" {
		s.context = q.Context
	}
	if s.redraws {
		s.renderer = termtext.NewRenderer(s.addRow)
	} else { // includes the logs without stored cursor motions, whose line numbers count every newline
		s.renderer = termtext.NewLineRenderer(s.addRow)
	}
	return s
}

func (s *lineScanner) full() bool { return len(s.page.Lines) >= s.limit || s.spans >= spansPerPage }

func (s *lineScanner) addRow(row termtext.Line, wrapped bool) {
	if s.done {
		return
	}
	if s.number < s.unread && len(row) == 0 && !s.current.started {
		s.number++
		return
	}
	if s.number >= s.from {
		s.current.add(row)
	}
	switch {
	case s.gap:
		s.current.interrupt()
	case !wrapped:
		s.endLine()
	}
}

func (s *lineScanner) endLine() {
	line := &s.current
	line.number = s.number
	line.cutEnd = line.cutEnd || s.abridged[s.number]
	delete(s.abridged, s.number)
	switch {
	case s.number < s.from:
	case line.matched && s.full():
		s.done = true
		return
	case line.matched:
		for i := range s.before {
			s.show(&s.before[i])
		}
		s.before = s.before[:0]
		s.show(line)
		s.page.Lines = append(s.page.Lines, Line{Number: s.number, Text: line.cells.Text(), Cut: line.cutStart || line.cutEnd})
		s.after = s.context
	case s.after > 0:
		s.show(line)
		s.after--
	case s.context > 0:
		s.remember(line)
	}
	s.number++
	s.done = s.full() && s.after == 0
	line.reset()
}

// remember keeps a line as the context of a later match.
func (s *lineScanner) remember(line *excerpt) {
	var buffer termtext.Line
	if len(s.before) == s.context {
		buffer = s.before[0].cells[:0]
		s.before = slices.Delete(s.before, 0, 1)
	}
	s.before = append(s.before, excerpt{number: line.number, cells: append(buffer, line.cells...), cutEnd: line.cutEnd})
}

func (s *lineScanner) show(line *excerpt) {
	spans := line.spans()
	s.spans += len(spans)
	s.page.Styled = append(s.page.Styled, StyledLine{
		Number: line.number, Spans: spans, CutStart: line.cutStart, CutEnd: line.cutEnd, Context: !line.matched,
	})
}
