package archive

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	bytesPerPage   = 4 << 20
	bytesPerSearch = 64 << 20
	maxLine        = 4 << 10
	maxLines       = 1000
	defaultLines   = 200
)

// An index lists the chunks of one log in order.
type index struct {
	Log

	chunks []chunk
}

// Log implements [Reader].
func (a *Archive) Log(ctx context.Context, q LogQuery) (Log, error) {
	x, err := a.index(ctx, q)
	return x.Log, err
}

func (a *Archive) index(ctx context.Context, q LogQuery) (x index, err error) {
	if q.Fire.IsZero() {
		fires, err := a.objects.folders(ctx, jobFolder(q.Job))
		if err != nil {
			return x, err
		}
		if len(fires) == 0 {
			return x, ErrNoLog
		}
		q.Fire, _ = time.Parse(fireLayout, fires[len(fires)-1]) // a foreign folder yields ErrNoLog below
	}
	var all []chunk
	for o, err := range a.objects.walk(ctx, runFolder(q.Job, q.Fire)) {
		if err != nil {
			return x, err
		}
		if c, ok := parseChunk(path.Base(o.key)); ok {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b chunk) int {
		return cmp.Or(cmp.Compare(a.attempt, b.attempt), cmp.Compare(a.token, b.token), cmp.Compare(a.offset, b.offset), cmp.Compare(a.size, b.size))
	})
	var last *chunk
	for i := range all {
		if x.Attempts = append(x.Attempts, all[i].attempt); q.Attempt == 0 || all[i].attempt == q.Attempt {
			last = &all[i]
		}
	}
	if last == nil {
		return index{}, ErrNoLog
	}
	x.Job, x.Fire, x.Attempt, x.Attempts = q.Job, q.Fire.UTC(), last.attempt, slices.Clone(slices.Compact(x.Attempts))
	for _, c := range all {
		if c.attempt == last.attempt && c.token == last.token && c.offset >= x.Size {
			x.add(c)
		}
	}
	if last.flags&flagMidLine != 0 {
		x.Lines++
	}
	return x, nil
}

func (x *index) add(c chunk) {
	if c.offset > x.Size {
		x.Gaps = append(x.Gaps, Gap{Offset: x.Size, Size: c.offset - x.Size, Line: x.Lines + 1})
	}
	x.Size, x.Lines, x.Complete = c.end(), c.line+c.lines, c.flags&flagFinal != 0
	if c.size > 0 {
		x.chunks = append(x.chunks, c)
	}
}

func (a *Archive) loadChunk(ctx context.Context, x *index, c *chunk) ([]byte, error) {
	key := runFolder(x.Job, x.Fire) + "/" + c.name()
	data, err := a.load(ctx, key)
	if err == nil && int64(len(data)) != c.size {
		return nil, a.corrupt(key, fmt.Errorf("it has %d bytes", len(data)))
	}
	return data, err
}

// maxLoads limits the objects that one page reads. A slow job produces many small chunks.
const maxLoads = 256

// Bytes implements [Reader].
func (a *Archive) Bytes(ctx context.Context, q BytesQuery) (BytesPage, error) {
	x, err := a.index(ctx, q.LogQuery)
	if err != nil {
		return BytesPage{}, err
	}
	page, loads := BytesPage{Offset: max(q.Offset, 0)}, 0
	for _, c := range x.chunks {
		at := page.Offset + int64(len(page.Data))
		if c.end() <= at {
			continue
		}
		if loads > 0 && c.offset > at || len(page.Data) >= bytesPerPage || loads == maxLoads {
			break
		}
		data, err := a.loadChunk(ctx, &x, &c)
		if err != nil {
			return BytesPage{}, err
		}
		if loads++; c.offset > at {
			page.Offset, at = c.offset, c.offset
		}
		page.Data = append(page.Data, data[at-c.offset:]...)
	}
	return page, nil
}

// Lines implements [Reader].
func (a *Archive) Lines(ctx context.Context, q LinesQuery) (LinesPage, error) {
	if len(q.Search) > maxLine || strings.Contains(q.Search, "\n") {
		return LinesPage{}, invalid("search", "the text is longer than 4 KiB or contains a newline", "search for a part of one line")
	}
	x, err := a.index(ctx, q.LogQuery)
	if err != nil {
		return LinesPage{}, err
	}
	from, limit := max(q.From, 1), min(cmp.Or(max(q.Limit, 0), defaultLines), maxLines)
	s := &lineScanner{from: from, limit: limit, search: appendLower(nil, []byte(q.Search)), found: []Line{}}
	var read, loads, end int64
	for _, c := range x.chunks {
		if c.line+c.lines+1 < from {
			continue
		}
		if c.offset != end || loads == 0 {
			s.jump(c.line + 1)
		}
		if end = c.end(); s.full() || (read >= bytesPerSearch || loads >= maxLoads) && s.number > from {
			return LinesPage{Log: x.Log, Lines: s.found, Next: s.number}, nil
		}
		if c.lines == 0 && s.line.Cut && s.matched {
			continue // the rest of a long line cannot change the result
		}
		data, err := a.loadChunk(ctx, &x, &c)
		if err != nil {
			return LinesPage{}, err
		}
		read, loads = read+c.size, loads+1
		s.scan(data)
	}
	if s.full() && s.number <= x.Lines {
		return LinesPage{Log: x.Log, Lines: s.found, Next: s.number}, nil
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
