package termtext

import (
	"bytes"
	"unicode/utf8"
)

// Width is the number of characters after which a [Renderer] wraps a line, which bounds its memory.
// As on a terminal, a carriage return then goes back only to the start of the last row.
const Width = 16 << 10

// A Renderer converts a stream of output to lines. The stream may be split at any byte.
type Renderer struct {
	emit func(row Line, wrapped bool)

	scanner Scanner
	partial []byte // an incomplete UTF-8 character
	style   Style

	row       Line
	column    int
	blank     int  // number of leading cells that are known to be erased
	rewritten bool // a character of row has been overwritten or erased
	open      bool // there has been input since the last newline
}

// NewRenderer returns a Renderer that calls emit for each row, which is valid only during the call.
// If wrapped is true, the line continues in the next row.
func NewRenderer(emit func(row Line, wrapped bool)) *Renderer { return &Renderer{emit: emit} }

// Feed renders the next part of the output.
func (r *Renderer) Feed(output []byte) {
	for _, b := range output {
		r.open = true
		if ' ' <= b && b <= '~' && r.scanner.state == inText && len(r.partial) == 0 {
			r.put(rune(b))
			continue
		}
		class := r.scanner.Next(b)
		if class == Text && b >= utf8.RuneSelf {
			r.decode(b)
			continue
		}
		r.dropPartial()
		switch class {
		case Text:
			r.character(rune(b))
		case controlEnd:
			r.control(r.scanner.sequence[2:len(r.scanner.sequence)-1], b)
		case Sequence:
		}
	}
}

// Flush emits the last line if it has no newline, and resets r for unrelated output.
func (r *Renderer) Flush() {
	r.dropPartial()
	if r.open {
		r.endLine()
	}
	r.scanner.state = inText
	r.style = Style{}
}

// Row returns the current row, which is valid until the next call of Feed or Flush.
func (r *Renderer) Row() Line { return r.row }

// Rewritten reports whether some of the current row has been overwritten or erased. Only such a row
// can show adjacent characters that are not in that order in the output.
func (r *Renderer) Rewritten() bool { return r.rewritten }

// Room returns a number of bytes that can be fed without wrapping the current row.
func (r *Renderer) Room() int { return max(0, Width-r.column-len(r.partial)) }

// Carry returns the prefix that lets the continuation of output be rendered separately. It consists
// of the current style and any unfinished escape sequence.
func Carry(output string) string {
	r := NewRenderer(func(Line, bool) {})
	r.Feed([]byte(output))
	if r.scanner.state == inText {
		return r.style.sequence()
	}
	return r.style.sequence() + string(r.scanner.sequence)
}

// decode handles one byte of a character that is not ASCII.
func (r *Renderer) decode(b byte) {
	if utf8.RuneStart(b) {
		r.dropPartial()
	}
	r.partial = append(r.partial, b)
	if utf8.FullRune(r.partial) {
		c, _ := utf8.DecodeRune(r.partial)
		r.partial = r.partial[:0]
		r.character(c)
	}
}

func (r *Renderer) dropPartial() {
	if len(r.partial) > 0 {
		r.partial = r.partial[:0]
		r.put(utf8.RuneError)
	}
}

func (r *Renderer) character(c rune) {
	switch {
	case c == '\n':
		r.endLine()
	case c == '\r':
		r.column = 0
	case c == '\b':
		r.column = max(r.column-1, 0)
	case c == bel, c == 0x0e, c == 0x0f: // "tput sgr0" prints a shift character on some terminals
	case IsControl(c):
		r.put('?')
	default:
		r.put(c)
	}
}

func (r *Renderer) put(c rune) {
	if r.column == Width {
		r.emit(r.row, true)
		r.clear()
	}
	if r.column < len(r.row) {
		r.row[r.column] = Cell{c, r.style}
		r.blank = min(r.blank, r.column)
		r.rewritten = true
	} else {
		r.row = append(r.row, Cell{c, r.style})
	}
	r.column++
}

func (r *Renderer) endLine() {
	r.open = false
	r.emit(r.row, false)
	r.clear()
}

func (r *Renderer) clear() {
	r.row = r.row[:0]
	r.column = 0
	r.blank = 0
	r.rewritten = false
}

// control applies a control sequence (CSI).
func (r *Renderer) control(params []byte, final byte) {
	if bytes.ContainsFunc(params, func(c rune) bool { return c < '0' || c > ';' }) {
		return // a private sequence
	}
	n := number(params)
	switch {
	case final == 'm':
		r.style.apply(params)
	case final == 'K':
		r.erase(n)
	case final == 'D':
		r.column = max(r.column-max(n, 1), 0)
	case final == 'G' && n <= 1:
		r.column = 0
	}
}

// erase applies "erase in line".
func (r *Renderer) erase(mode int) {
	switch mode {
	case 0: // from the cursor
		r.rewritten = r.rewritten || r.column < len(r.row)
		r.row = r.row[:r.column]
		r.blank = min(r.blank, r.column)
	case 1: // up to the cursor
		for ; r.blank < min(r.column+1, len(r.row)); r.blank++ {
			r.row[r.blank] = Cell{Rune: ' '}
			r.rewritten = true
		}
	case 2: // a terminal keeps the column, but that would only indent the next text
		r.clear()
	}
}
