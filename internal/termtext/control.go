package termtext

import "bytes"

// maxJump is the greatest column, counted from 0, to which a cursor movement can lead. It limits the
// spaces that a few bytes of output can produce.
const maxJump = 200

// MayLeaveLine reports whether the escape sequence at the start of output can move the cursor to
// another line. It also returns true if the sequence is incomplete.
func MayLeaveLine(output []byte) bool {
	if len(output) > 1 && output[1] != '[' {
		return verticalControl(asControl(output[1])) != nil
	}
	for _, b := range output[min(2, len(output)):] {
		if b < '0' || b > ';' {
			return verticalControl(b) != nil
		}
	}
	return true
}

// verticalControl returns the action of a control sequence that can move the cursor to another line,
// or nil for any other sequence.
func verticalControl(final byte) func(r *Renderer, n int) {
	switch final {
	case 'A':
		return (*Renderer).moveUp
	case 'B':
		return func(r *Renderer, n int) { r.moveUp(-n) }
	case 'E':
		return (*Renderer).nextLine
	case 'F':
		return (*Renderer).previousLine
	case 'u':
		return func(r *Renderer, _ int) { r.restore() }
	}
	return nil
}

// asControl returns the final byte of the control sequence that has the same effect as an escape
// sequence of two bytes, or 0.
func asControl(final byte) byte {
	switch final {
	case 'M':
		return 'A'
	case '7':
		return 's'
	case '8':
		return 'u'
	}
	return 0
}

// control applies a control sequence (CSI).
func (r *Renderer) control(params []byte, final byte) {
	if bytes.ContainsFunc(params, func(c rune) bool { return c < '0' || c > ';' }) {
		return // a private sequence
	}
	mode := number(params)
	n := max(mode, 1)
	switch final {
	case 'm':
		if r.emit != nil {
			r.style.apply(params)
		}
	case 'C':
		r.jump(r.column + n)
	case 'D':
		r.column = max(r.column-n, 0)
	case 'G':
		r.jump(n - 1)
	case 'J':
		if mode == 0 { // the other modes clear the screen, which must not erase a log
			r.eraseBelow()
		}
	case 'K':
		r.erase(mode)
	case 's':
		r.save()
	default:
		if move := verticalControl(final); move != nil {
			move(r, n)
		}
	}
}

// moveUp moves the cursor up, or down if n is negative. It stops at the edges of the window.
func (r *Renderer) moveUp(n int) {
	up := r.at.Up + n
	r.overshoot = max(-up, 0)
	r.enter(min(max(up, 0), r.at.Top))
}

func (r *Renderer) nextLine(n int) {
	if r.at.Up > 0 { // otherwise the next line's text would overwrite the last line
		r.column = 0
	}
	r.moveUp(-n)
}

func (r *Renderer) previousLine(n int) {
	r.moveUp(n)
	r.column = 0
}

func (r *Renderer) jump(column int) { r.column = min(column, max(r.column, maxJump)) }

func (r *Renderer) save() {
	r.at.Saved = r.at.Up + 1
	r.savedColumn = r.column
}

func (r *Renderer) restore() {
	if r.at.Saved > 0 {
		r.enter(r.at.Saved - 1)
		r.jump(r.savedColumn)
	}
}

// erase applies "erase in line".
func (r *Renderer) erase(mode int) {
	switch mode {
	case 0: // from the cursor
		if r.column < len(r.row) {
			r.row = r.row[:r.column]
			r.blank = min(r.blank, r.column)
			r.rewritten = true
		}
	case 1: // up to the cursor
		for ; r.blank < min(r.column+1, len(r.row)); r.blank++ {
			r.row[r.blank] = Cell{Rune: ' '}
			r.rewritten = true
		}
	case 2: // a terminal keeps the column, but that would only indent the next text
		r.clear()
		r.rewritten = true
	}
}

// eraseBelow erases from the cursor to the end of the window.
func (r *Renderer) eraseBelow() {
	r.erase(0)
	for i := r.at.Top - r.at.Up + 1; i < len(r.window); i++ {
		r.window[i] = r.window[i][:0]
	}
}
