package archive

import (
	"bytes"

	"github.com/belfry-io/belfry/internal/termtext"
)

// scanChunk renders c from the offset start, which must not be after its sync point.
func (s *lineScanner) scanChunk(c *loadedChunk, start int) {
	sync := syncPoint(c.data)
	s.scan(c.data[start:sync])
	if s.redraws {
		s.renderer.MoveTo(c.motion().at)
	}
	s.scan(c.data[sync:])
}

// scanAfterGap renders the first chunk of a page, or a chunk that follows a gap.
func (s *lineScanner) scanAfterGap(c *loadedChunk) {
	if !s.redraws || c.offset == 0 {
		s.jump(c.first)
		s.scan(c.data)
		return
	}
	m := c.motion()
	s.jump(c.first - int64(m.at.Top))
	s.unread = c.first
	s.renderer.Resume(m.at)
	s.scanChunk(c, syncPoint(c.data))
}

// scanAfterOmission renders a chunk that follows omitted output, which can have changed the lines from
// the number changed on.
func (s *lineScanner) scanAfterOmission(c *loadedChunk, changed int64) {
	for number := changed; number <= c.first; number++ {
		s.abridged[number] = true
	}
	if changed == c.first {
		s.scan(resume(c.data))
		return
	}
	s.scanChunk(c, syncPoint(c.data))
}

// jump continues in the given line after a gap.
func (s *lineScanner) jump(number int64) {
	s.renderer.MoveTo(termtext.Position{}) // emits all lines but the last
	s.gap = true
	s.renderer.Flush()
	s.gap = false
	if s.done {
		return
	}
	if number != s.number {
		if s.current.started {
			s.endLine()
		}
		s.before = nil
		s.after = 0
	}
	s.number = number
}

// scan also renders the lines before the first selected line, because their colors can extend to it.
func (s *lineScanner) scan(data []byte) {
	for line := range bytes.Lines(data) {
		if s.done {
			return
		}
		s.renderer.Feed(line)
	}
}
