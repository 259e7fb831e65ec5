package core

import (
	"io"
	"sync"
)

// An outputCopy passes an attempt's output to the writer of [Options.OpenOutput].
type outputCopy struct {
	tail io.Writer // the buffer from which the pod stores the output
	open func() io.WriteCloser

	mu sync.Mutex     // not the buffer's mutex, which the event loop also takes
	to io.WriteCloser // nil until the first write
}

// copyOutput makes a run's output also go to the writer of [Options.OpenOutput].
func (s *Scheduler) copyOutput(run *Run) *outputCopy {
	original := *run
	whole := &outputCopy{tail: run.out, open: func() io.WriteCloser { return s.opts.OpenOutput(original) }}
	run.out = whole
	return whole
}

// Write copies p and adds it to tail, so that both receive concurrent writes in the same order.
func (c *outputCopy) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil // a run without output opens no writer
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	_, _ = c.tail.Write(p) // never fails
	if c.open != nil {
		c.to = c.open()
		c.open = nil
	}
	if c.to != nil {
		_, _ = c.to.Write(p) // a failed copy must not fail the run
	}
	return len(p), nil
}

func (c *outputCopy) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.to != nil {
		_ = c.to.Close() // a failed copy must not fail the run
	}
	c.to = nil
	c.open = nil
}
