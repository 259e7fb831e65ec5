package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
)

const (
	uploaders    = 8
	queuedMemory = 4 << 20  // bytes of chunks that wait in memory; further chunks go to the spool
	openMemory   = 16 << 20 // bytes in unfinished chunks, above which chunks end at smallChunk
	smallChunk   = 64 << 10
	bufferSize   = chunkSize + 8<<10 // also holds a chunk that compression has enlarged
	maxQueued    = 100_000           // chunks
)

// buffers holds buffers for large chunks, so that a fast job produces no garbage.
var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }} //nolint:gochecknoglobals // a pool

func newBuffer() []byte { return buffers.Get().(*[bufferSize]byte)[:0] } //nolint:forcetypeassert // the pool has one type

func recycle(b []byte) {
	if cap(b) == bufferSize {
		buffers.Put((*[bufferSize]byte)(b[:bufferSize]))
	}
}

// An upload is a chunk that waits in memory or in the spool.
type upload struct {
	key     string
	size    int64
	data    []byte
	spooled extent
}

// A logWriter splits the output of one attempt into chunks.
type logWriter struct {
	w      *Writer
	folder string

	mu     sync.Mutex
	next   chunk // position of buf
	buf    []byte
	timer  *time.Timer // flushes buf
	fast   bool        // the previous chunk was full
	closed bool
}

func (w *Writer) openLog(run core.Run) io.WriteCloser {
	l := &logWriter{w: w, folder: runFolder(run.Job, run.Fire), next: chunk{attempt: run.Attempt, token: run.Token}}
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
		if (l.fast || len(l.buf)+n > 2*smallChunk) && cap(l.buf) < chunkSize {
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
	c.size, c.lines = int64(len(data)), int64(bytes.Count(data, []byte{'\n'}))
	if c.size > 0 {
		if c.flags = 0; data[c.size-1] != '\n' {
			c.flags = flagMidLine
		}
	}
	l.next.offset, l.next.line, l.next.flags, l.buf, l.timer = c.end(), c.line+c.lines, c.flags, nil, nil
	c.flags |= flags
	l.fast = c.size == chunkSize
	l.w.buffered.Add(-c.size)
	err := l.w.enqueue(&upload{key: l.folder + "/" + c.name(), size: c.size, data: data})
	if err != nil {
		l.w.noteDropped(c.size, err)
	}
	return err == nil
}

// enqueue takes ownership of a chunk's data. It never waits for the archive.
func (w *Writer) enqueue(u *upload) error {
	if n := int64(cap(u.data)); w.queued.Add(n) > queuedMemory && n > 0 {
		w.queued.Add(-n)
		var err error
		if u.spooled, err = w.spool.store(u.data); !errors.Is(err, errSpoolStalled) {
			recycle(u.data)
		}
		if u.data = nil; err != nil {
			return err
		}
	}
	w.mu.Lock()
	room := len(w.queue) < maxQueued && !w.stopped
	if room {
		w.queue = append(w.queue, u)
		w.ready.Signal()
	}
	w.mu.Unlock()
	if !room {
		w.release(u)
		return errSpoolFull
	}
	return nil
}

func (w *Writer) release(u *upload) {
	if u.spooled.segment != nil {
		w.spool.release(u.spooled)
	}
	w.queued.Add(-int64(cap(u.data)))
	recycle(u.data)
}

// uploadChunks uploads queued chunks until the writer has stopped and the queue is empty.
func (w *Writer) uploadChunks(ctx context.Context) {
	for {
		w.mu.Lock()
		for len(w.queue) == 0 && !w.stopped {
			w.ready.Wait()
		}
		if len(w.queue) == 0 {
			w.mu.Unlock()
			return
		}
		u := w.queue[0]
		w.queue[0], w.queue = nil, w.queue[1:]
		w.mu.Unlock()
		if err := w.upload(ctx, u); err != nil {
			w.noteDropped(u.size, err)
		}
		w.release(u)
	}
}

// upload stores a chunk, and retries until ctx ends.
func (w *Writer) upload(ctx context.Context, u *upload) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	data := u.data
	if g := u.spooled.segment; g != nil {
		data = newBuffer()[:u.size]
		if _, err := g.file.ReadAt(data, u.spooled.offset); err != nil {
			return fmt.Errorf("read from the spool: %w", err)
		}
	}
	packed := w.archive.encoder().EncodeAll(data, newBuffer())
	if u.data == nil {
		recycle(data)
	}
	for wait := time.Second; ; wait = min(2*wait, maxBackoff) {
		err := w.archive.objects.put(ctx, u.key, packed)
		if w.noteResult(ctx, err); err == nil {
			w.noteWritten(len(packed))
			recycle(packed)
			return nil
		}
		packed = bytes.Clone(packed) // the HTTP transport may still hold the old buffer, which must not be reused
		if !sleep(ctx, wait) {
			return err
		}
	}
}

// noteDropped counts dropped output, and logs the loss at most once a minute.
func (w *Writer) noteDropped(size int64, cause error) {
	total, now := w.dropped.Add(size), time.Now().Unix()
	if last := w.warned.Load(); now-last >= 60 && w.warned.CompareAndSwap(last, now) {
		w.opts.Logger.Warn("output was not archived; the affected logs have gaps", slog.Int64("total_bytes", total), slog.Any("error", cause))
	}
}
