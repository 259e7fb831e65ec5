package cmdutil

import (
	"io"
	"sync"
	"time"

	"github.com/belfry-io/belfry/internal/base/shutdown"
)

const (
	logWriteTimeout = 200 * time.Millisecond // how long Write waits before it treats the reader as stalled
	logBufferSize   = 1 << 20                // bytes buffered for a stalled reader
	logFlushTimeout = 2 * time.Second        // how long close waits for the reader
)

// A logWriter writes log lines without letting a stalled reader block the pod. A plain write would
// block forever on a pipe that is not being read.
//
// While the reader keeps up, Write returns after the line has been written. When the reader stalls,
// up to logBufferSize bytes are buffered, and further lines are dropped and counted.
type logWriter struct {
	to     io.Writer
	wake   chan struct{}
	closed chan struct{}

	mu        sync.Mutex
	next      *logBatch // lines waiting to be written
	stuck     bool      // the reader is stalled, so Write does not wait
	dropped   int
	onDropped func(dropped int) // called when the reader has caught up after lines were dropped
	reporting sync.WaitGroup

	flushBy *shutdown.Deadline // shortens the wait of close, unless it is nil
}

// A logBatch holds lines that are passed to the underlying writer in one call.
type logBatch struct {
	text    []byte
	written chan struct{} // closed after the lines are written
}

func newLogBatch() *logBatch { return &logBatch{written: make(chan struct{})} }

func newLogWriter(to io.Writer) *logWriter {
	w := &logWriter{to: to, wake: make(chan struct{}, 1), closed: make(chan struct{}), next: newLogBatch()}
	go w.loop()
	return w
}

// Write writes or buffers a line. It never returns an error, because a logging failure cannot be
// reported anywhere.
func (w *logWriter) Write(line []byte) (int, error) {
	if batch, wait := w.add(line); wait && !batch.wait(logWriteTimeout) {
		w.mu.Lock()
		w.stuck = true
		w.mu.Unlock()
	}
	return len(line), nil
}

// add appends a line to the next batch and reports whether the caller should wait for the write.
func (w *logWriter) add(line []byte) (batch *logBatch, wait bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.next.text)+len(line) > logBufferSize {
		w.dropped++
		return w.next, false
	}
	w.next.text = append(w.next.text, line...)
	select {
	case w.wake <- struct{}{}:
	default:
	}
	return w.next, !w.stuck
}

// wait reports whether the batch was written within limit.
func (b *logBatch) wait(limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-b.written:
		return true
	case <-timer.C:
		return false
	}
}

// loop writes batches until the writer is closed.
func (w *logWriter) loop() {
	for {
		select {
		case <-w.closed:
			return
		case <-w.wake:
		}
		w.mu.Lock()
		batch := w.next
		w.next = newLogBatch()
		w.mu.Unlock()
		_, _ = w.to.Write(batch.text) // a logging failure must not stop the pod
		w.caughtUp()
		close(batch.written)
	}
}

// caughtUp clears the stalled state if the buffer is empty, and reports any dropped lines.
func (w *logWriter) caughtUp() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.next.text) > 0 {
		return
	}
	w.stuck = false
	if dropped := w.dropped; dropped > 0 && w.onDropped != nil {
		w.dropped = 0
		w.reporting.Go(func() { w.onDropped(dropped) }) // in a goroutine, because onDropped logs a line that loop must write
	}
}

// close flushes the buffer, waiting at most logFlushTimeout. Write must not be called afterwards.
func (w *logWriter) close() {
	if w == nil {
		return
	}
	limit := logFlushTimeout
	if w.flushBy != nil {
		limit = max(logWriteTimeout, min(limit, w.flushBy.Left()))
	}
	if batch, _ := w.add(nil); batch.wait(limit) {
		w.reporting.Wait()
	}
	close(w.closed)
}
