package archive

import (
	"bytes"
	"io"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/termtext"
)

const (
	openMemory = 16 << 20 // bytes in unfinished chunks, above which chunks end at smallChunk
	smallChunk = 64 << 10
	largeChunk = 256 << 10 // smaller chunks are packed into segments
)

// buffers holds buffers for large chunks, so that a fast job produces no garbage.
var buffers = sync.Pool{New: func() any { return new([chunkSize]byte) }} //nolint:gochecknoglobals // a pool

func newBuffer() []byte { return buffers.Get().(*[chunkSize]byte)[:0] } //nolint:forcetypeassert // the pool has one type

func recycle(b []byte) {
	if cap(b) == chunkSize {
		buffers.Put((*[chunkSize]byte)(b[:chunkSize]))
	}
}

// A logWriter splits the output of one attempt into chunks.
type logWriter struct {
	w   *Writer
	run runID

	mu     sync.Mutex
	next   chunk             // position of buf
	cursor *termtext.Tracker // has followed the output before buf
	buf    []byte
	timer  *time.Timer // flushes buf
	last   int64       // size of the previous chunk
	closed bool
}

func (w *Writer) openLog(run core.Run) io.WriteCloser {
	l := &logWriter{w: w, run: idOfRun(run.Job, run.Fire), next: chunk{attempt: run.Attempt, token: run.Token}, cursor: termtext.NewTracker()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open[l] = true
	return l
}

func (l *logWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for rest := p; len(rest) > 0 && !l.closed; {
		if l.timer == nil {
			l.timer = time.AfterFunc(flushInterval, l.flush)
		}
		n := min(len(rest), chunkSize-len(l.buf))
		if (l.last == chunkSize || len(l.buf)+n > 2*smallChunk) && cap(l.buf) < chunkSize {
			l.buf = append(newBuffer(), l.buf...)
		}
		l.buf, rest = append(l.buf, rest[:n]...), rest[n:]
		if open := l.w.buffered.Add(int64(n)); len(l.buf) == chunkSize || open > openMemory && len(l.buf) >= smallChunk {
			l.seal(0)
		}
	}
	return len(p), nil
}

func (l *logWriter) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.buf) > 0 {
		l.seal(0)
	}
}

func (l *logWriter) Close() error {
	l.end(flagFinal)
	return nil
}

// end queues the last chunk and ignores all further output.
func (l *logWriter) end(flags int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.closed = true
	if !l.seal(flags) {
		l.seal(flags) // an empty chunk records the size of the gap
	}
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	delete(l.w.open, l)
}

// seal queues the buffer as a chunk. It reports false if the chunk was dropped.
func (l *logWriter) seal(flags int64) bool {
	if l.timer != nil {
		l.timer.Stop()
	}
	c, data := l.next, l.buf
	c.size = int64(len(data))
	c.lines = int64(bytes.Count(data, []byte{'\n'}))
	c.flags = flags | c.track(l.cursor, data)
	l.next.offset = c.end()
	l.next.line = c.line + c.lines
	l.buf = nil
	l.timer = nil
	l.w.buffered.Add(-c.size)

	// The end of a large log stays with the rest of it. A large chunk must not overtake the small
	// chunk before it, because a reader would see a gap.
	packed := c.size < largeChunk && l.last < largeChunk
	if c.size >= largeChunk && l.last > 0 && l.last < largeChunk {
		l.w.queue.flushSegments()
	}
	l.last = c.size
	err := l.w.queue.add(&queuedChunk{chunk: c, data: data, run: l.run}, packed)
	if err != nil {
		l.w.health.noteDropped(c.size, err)
	}
	return err == nil
}
