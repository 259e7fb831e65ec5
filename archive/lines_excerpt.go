package archive

import (
	"bytes"
	"unicode/utf8"

	"github.com/belfry-io/belfry/internal/termtext"
)

// matchLead is the number of characters that are kept before a match that is far into its line.
const matchLead = 100

// An excerpt searches one line and keeps up to maxLine bytes of it, which include the first match.
type excerpt struct {
	search []byte // in lower case; an empty search matches every line

	number           int64
	started, matched bool
	cells            termtext.Line
	size             int // of cells, in bytes
	cutStart, cutEnd bool

	recent termtext.Line // the end of the line so far, for matches that span rows
	passed int           // number of characters before recent
	text   []byte        // a reusable buffer
}

func (e *excerpt) reset() {
	*e = excerpt{search: e.search, cells: e.cells[:0], recent: e.recent[:0], text: e.text}
}

// add appends the next row of the line.
func (e *excerpt) add(row termtext.Line) {
	e.started = true
	e.keep(row)
	e.matched = e.matched || len(e.search) == 0
	if e.matched {
		return
	}
	e.recent = append(e.recent, row...)
	e.text = lowerASCII(e.recent.AppendText(e.text[:0]))
	at := bytes.Index(e.text, e.search)
	if at < 0 {
		e.forget(len(e.recent) - len(e.search) - matchLead)
		return
	}
	e.matched = true
	start := utf8.RuneCount(e.text[:at])
	if e.passed+start+utf8.RuneCount(e.search) <= len(e.cells) {
		return
	}
	lead := min(start, matchLead, (maxLine-len(e.search))/utf8.UTFMax)
	e.cells = e.cells[:0]
	e.size = 0
	e.cutStart = true
	e.cutEnd = false
	e.keep(e.recent[start-lead:])
}

// interrupt records that a part of the line is missing.
func (e *excerpt) interrupt() {
	e.cutEnd = e.started
	e.forget(len(e.recent))
}

// keep appends as much of row as fits.
func (e *excerpt) keep(row termtext.Line) {
	n := 0
	for n < len(row) && !e.cutEnd {
		e.size += utf8.RuneLen(row[n].Rune)
		e.cutEnd = e.size > maxLine
		if !e.cutEnd {
			n++
		}
	}
	e.cells = append(e.cells, row[:n]...)
}

// forget drops the first n characters of e.recent.
func (e *excerpt) forget(n int) {
	if n > 0 {
		e.passed += n
		e.recent = append(e.recent[:0], e.recent[n:]...)
	}
}

// spans returns the kept text, with every match marked.
func (e *excerpt) spans() []Span {
	if len(e.search) == 0 {
		return e.cells.Spans()
	}
	var spans []Span
	rest := e.cells
	length := utf8.RuneCount(e.search)
	for between := range bytes.SplitSeq(lowerASCII(rest.AppendText(nil)), e.search) {
		start := utf8.RuneCount(between)
		end := min(start+length, len(rest))
		spans = append(spans, rest[:start].Spans()...)
		for _, span := range rest[start:end].Spans() {
			span.Match = true
			spans = append(spans, span)
		}
		rest = rest[end:]
	}
	return spans
}

// lowerASCII converts the ASCII letters of text to lower case, in place. Unlike [bytes.ToLower], it
// preserves the position of every character.
func lowerASCII(text []byte) []byte {
	for i, b := range text {
		if 'A' <= b && b <= 'Z' {
			text[i] += 'a' - 'A'
		}
	}
	return text
}
