package termtext

import "bytes"

// A Tracker follows the cursor as a [Renderer] does, but stores no text, so it is fast and small.
type Tracker struct{ r Renderer }

// NewTracker returns a Tracker at the start of an output.
func NewTracker() *Tracker { return &Tracker{Renderer{height: Height}} }

// Feed follows the next part of the output.
func (t *Tracker) Feed(output []byte) {
	r := &t.r
	plain := bytes.IndexByte(output, esc) < 0
	for line := range bytes.Lines(output) {
		// The text of a line matters only if it can move the cursor or shrink the window.
		skip := line[len(line)-1] == '\n' && r.scanner.state == inText && len(r.partial) == 0 &&
			r.column+len(line) <= narrow && (plain || bytes.IndexByte(line, esc) < 0)
		if skip {
			r.newline()
		} else {
			r.Feed(line)
		}
	}
}

// Position is like [Renderer.Position].
func (t *Tracker) Position() Position { return t.r.at }

// TakeReach is like [Renderer.TakeReach].
func (t *Tracker) TakeReach() int { return t.r.TakeReach() }

// Lines returns the number of lines before the last line, and whether the last line has any text.
func (t *Tracker) Lines() (ended int64, open bool) {
	return t.r.added, t.r.open || len(t.r.partial) > 0 && t.r.at.Up == 0
}
