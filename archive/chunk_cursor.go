package archive

import (
	"bytes"

	"github.com/belfry-io/belfry/internal/termtext"
)

// A motion describes how a chunk moves the cursor between lines. With it, a reader can number the
// visible lines without reading the log, and can start to render at any chunk.
//
// It is stored in the upper bits of the chunk's flags. Those bits are zero for most logs.
type motion struct {
	reused int64             // newlines that lead to an existing line
	reach  int               // the cursor's greatest distance from the last line
	at     termtext.Position // at the chunk's syncPoint
}

// The positions of a motion's fields in the flags. Each distance has eight bits.
const (
	shiftTop    = 4
	shiftReach  = 12
	shiftUp     = 20
	shiftSaved  = 28
	shiftReused = 36
)

// syncPoint returns the offset of the first newline in data, or else of the first carriage return, or
// else len(data). Both characters end any escape sequence and reset the column.
func syncPoint(data []byte) int {
	for _, b := range []byte("\n\r") {
		if at := bytes.IndexByte(data, b); at >= 0 {
			return at
		}
	}
	return len(data)
}

// usualTop is the height of the window at the start of c if no output has reduced it.
func (c *chunk) usualTop() int { return int(min(c.line, termtext.Height)) }

// track feeds the output of c to t, and returns the flags that describe it.
func (c *chunk) track(t *termtext.Tracker, data []byte) int64 {
	before, _ := t.Lines()
	sync := syncPoint(data)
	t.Feed(data[:sync])
	at := t.Position()
	t.Feed(data[sync:])
	after, open := t.Lines()
	flags := int64(c.usualTop()-at.Top)<<shiftTop |
		int64(t.TakeReach())<<shiftReach |
		int64(at.Up)<<shiftUp |
		int64(at.Saved)<<shiftSaved |
		(c.lines-(after-before))<<shiftReused
	if open {
		flags |= flagMidLine
	}
	return flags
}

// motion decodes the result of [chunk.track].
func (c *chunk) motion() motion {
	distance := func(shift int) int { return int(c.flags >> shift & 0xff) }
	return motion{
		reused: min(c.flags>>shiftReused, c.lines),
		reach:  min(distance(shiftReach), termtext.Height),
		at:     termtext.Position{Top: max(0, c.usualTop()-distance(shiftTop)), Up: distance(shiftUp), Saved: distance(shiftSaved)},
	}
}
