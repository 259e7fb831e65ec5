package termtext

import "unicode/utf8"

// Width is the number of characters after which a [Renderer] wraps a line, which bounds its memory.
// As on a terminal, a carriage return then goes back only to the start of the last row.
const Width = 16 << 10

// A Renderer converts a stream of output to lines. The stream may be split at any byte.
type Renderer struct {
	emit   func(row Line, wrapped bool) // nil in a Tracker, which has no text
	height int                          // limit of at.Top

	scanner Scanner
	partial []byte // an incomplete UTF-8 character
	style   Style

	window    []Line // oldest first; the entry of the cursor's line can be older than row
	at        Position
	open      bool  // the last line has had text
	added     int64 // number of lines before the last line
	highest   int64 // lowest index of a line that the cursor has visited; negative only after Resume
	reach     int   // see TakeReach
	overshoot int   // lines by which the latest vertical movement would have passed the last line

	row         Line // the cursor's line
	column      int  // can be beyond the end of row
	savedColumn int
	blank       int  // number of leading cells that are known to be erased
	rewritten   bool // see Rewritten
}

// NewRenderer returns a Renderer that calls emit for each row once the cursor can no longer reach it.
// The row is valid only during the call. If wrapped is true, the line continues in the next row.
func NewRenderer(emit func(row Line, wrapped bool)) *Renderer {
	return &Renderer{emit: emit, height: Height, window: []Line{nil}}
}

// NewLineRenderer is like [NewRenderer], but the cursor cannot go up, so each newline emits a line.
func NewLineRenderer(emit func(row Line, wrapped bool)) *Renderer {
	return &Renderer{emit: emit, window: []Line{nil}}
}

// Feed renders the next part of the output.
func (r *Renderer) Feed(output []byte) {
	for _, b := range output {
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
		case escapeEnd:
			r.control(nil, asControl(b))
		case Sequence:
		}
	}
}

// Flush emits the remaining lines, and resets r for unrelated output.
func (r *Renderer) Flush() {
	r.dropPartial()
	r.enter(0)
	r.release(0)
	if r.open {
		r.emit(r.row, false)
	}
	*r = Renderer{emit: r.emit, height: r.height, window: []Line{nil}}
}

// Row returns the current row, which is valid until the next call of Feed or Flush.
func (r *Renderer) Row() Line { return r.row }

// Rewritten reports whether the current row has been overwritten, erased, padded or revisited. Only
// such a row can show adjacent characters that are not in that order in the output.
func (r *Renderer) Rewritten() bool { return r.rewritten }

// Room returns a number of bytes that can be fed without wrapping the current row.
func (r *Renderer) Room() int { return max(0, Width-max(r.column, maxJump)-len(r.partial)) }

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
		r.newline()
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
	if r.column == narrow || r.column == Width {
		r.widen()
	}
	r.open = r.open || r.at.Up == 0
	switch {
	case r.emit == nil:
	case r.column < len(r.row):
		r.row[r.column] = Cell{c, r.style}
		r.blank = min(r.blank, r.column)
		r.rewritten = true
	default:
		for len(r.row) < r.column {
			r.row = append(r.row, Cell{Rune: ' '})
			r.rewritten = true
		}
		r.row = append(r.row, Cell{c, r.style})
	}
	r.column++
}

func (r *Renderer) clear() {
	r.row = r.row[:0]
	r.column = 0
	r.blank = 0
	r.rewritten = false
}
