package termtext

import (
	"strings"
	"unicode/utf8"
)

// A Cell is one visible character.
type Cell struct {
	Rune  rune
	Style Style
}

// A Line is visible text. It contains no control characters other than tabs.
type Line []Cell

// A Span is a run of visible text with one style.
type Span struct {
	Style

	Text  string `json:"text"`
	Match bool   `json:"match,omitempty"` // the text matches a search
}

// AppendText appends the characters of l to b, as UTF-8.
func (l Line) AppendText(b []byte) []byte {
	for i := range l {
		b = utf8.AppendRune(b, l[i].Rune)
	}
	return b
}

// Text returns l without its styles.
func (l Line) Text() string { return string(l.AppendText(make([]byte, 0, len(l)))) }

// Spans splits l wherever the style changes.
func (l Line) Spans() []Span {
	var spans []Span
	for len(l) > 0 {
		n := 1
		for n < len(l) && l[n].Style == l[0].Style {
			n++
		}
		spans = append(spans, Span{Style: l[0].Style, Text: l[:n].Text()})
		l = l[n:]
	}
	return spans
}

// ANSI returns l for a terminal. The result has no escape sequences other than SGR, and leaves the
// terminal in its default style.
func (l Line) ANSI() string {
	var b strings.Builder
	for _, span := range l.Spans() {
		b.WriteString(span.sequence())
		b.WriteString(span.Text)
		if span.Style != (Style{}) {
			b.WriteString(reset)
		}
	}
	return b.String()
}

// A Format converts a line to a string. It is [Line.Text] or [Line.ANSI].
type Format func(Line) string

// Lines renders a whole output. It omits the white space at the end.
func Lines(output string) []Line {
	var lines []Line
	var line Line
	r := NewRenderer(func(row Line, wrapped bool) {
		line = append(line, row...)
		if !wrapped {
			lines = append(lines, line)
			line = nil
		}
	})
	r.Feed([]byte(output))
	r.Flush()
	for len(lines) > 0 {
		last := &lines[len(lines)-1]
		*last = last.TrimRight()
		if len(*last) > 0 {
			break
		}
		lines = lines[:len(lines)-1]
	}
	return lines
}

// TrimRight returns l without the white space at its end.
func (l Line) TrimRight() Line {
	for len(l) > 0 && (l[len(l)-1].Rune == ' ' || l[len(l)-1].Rune == '\t') {
		l = l[:len(l)-1]
	}
	return l
}

// joined returns the result of [Lines] with newlines between the lines.
func joined(output string) Line {
	var all Line
	for i, line := range Lines(output) {
		if i > 0 {
			all = append(all, Cell{Rune: '\n'})
		}
		all = append(all, line...)
	}
	return all
}

// Plain returns the visible text of a whole output.
func Plain(output string) string { return joined(output).Text() }

// Spans returns the visible text of a whole output, including its newlines, with its styles. The
// result is never nil.
func Spans(output string) []Span { return append([]Span{}, joined(output).Spans()...) }
