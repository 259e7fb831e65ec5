package core

import (
	"bytes"
	"io"
	"sync"
	"time"
)

// Output is the recent output of a run that is in progress.
type Output struct {
	Text  string    `json:"text"`        // at least the last 4 KiB, unmodified; may start in the middle of a line
	Wrote int64     `json:"wrote"`       // total bytes written, including the discarded bytes before Text
	At    time.Time `json:"at,omitzero"` // when the output was captured; zero if none has been published yet
}

// Since returns the run's output, starting at byte offset n. If the oldest part of the requested
// output was already discarded, Since returns the rest. The second result is the number of
// requested bytes that were discarded.
func (o *Output) Since(n int64) (text string, missed int64) {
	begins := o.Wrote - int64(len(o.Text))
	if n < begins {
		return o.Text, begins - n
	}
	return o.Text[min(n-begins, int64(len(o.Text))):], 0
}

const (
	maxOutput     = 16 << 10 // bytes of handler output stored with the outcome
	minLiveOutput = 4 << 10  // minimum bytes of recent output available during the run
)

// A tailBuffer keeps the last maxOutput bytes written to it.
type tailBuffer struct {
	mu    sync.Mutex
	buf   []byte
	wrote int64       // total bytes written
	whole *outputCopy // nil without Options.OpenOutput; set before the handler starts
}

// An outputCopy passes an attempt's output to the writer of [Options.OpenOutput].
type outputCopy struct {
	open func() io.WriteCloser

	mu sync.Mutex     // not the buffer's mutex, which the event loop also takes
	to io.WriteCloser // nil until the first write
}

// write copies p and adds it to tail, so that both receive concurrent writes in the same order.
func (c *outputCopy) write(p []byte, tail *tailBuffer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	tail.add(p)
	if c.open != nil {
		c.to, c.open = c.open(), nil
	}
	if c.to != nil {
		_, _ = c.to.Write(p) // a failed copy must not fail the run
	}
}

func (c *outputCopy) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.to != nil {
		_ = c.to.Close() // a failed copy must not fail the run
	}
	c.to, c.open = nil, nil
}

func (t *tailBuffer) Write(p []byte) (int, error) {
	if t.whole != nil && len(p) > 0 {
		t.whole.write(p, t)
	} else {
		t.add(p)
	}
	return len(p), nil
}

func (t *tailBuffer) add(p []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wrote += int64(len(p))
	t.buf = append(t.buf, p...)
	if len(t.buf) > 2*maxOutput { // trim rarely, so that many small writes stay cheap
		t.buf = append(t.buf[:0], t.buf[len(t.buf)-maxOutput:]...)
	}
}

// kept returns the output to store with the outcome, and the total number of bytes written.
func (t *tailBuffer) kept() (text string, wrote int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.last(maxOutput)), t.wrote
}

// last returns up to n bytes from the end of the buffer. The caller must hold t.mu.
func (t *tailBuffer) last(n int) []byte { return t.buf[max(0, len(t.buf)-n):] }

// since returns the output after the first reported bytes, and the new total. If there is new
// output, the result is extended back to the last minLiveOutput bytes and limited to the last
// maxOutput bytes.
func (t *tailBuffer) since(reported int64) (text []byte, wrote int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.wrote == reported {
		return nil, reported
	}
	n := int(min(max(t.wrote-reported, minLiveOutput), maxOutput))
	return bytes.Clone(t.last(n)), t.wrote
}
