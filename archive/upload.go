package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	uploaders    = 8
	queuedMemory = 4 << 20 // bytes of chunks that wait in memory; further chunks go to the spool
	maxQueued    = 100_000 // chunks
	uploadWeight = 1 << 20 // of a segment that is uploaded without waiting for flushInterval
)

// A queuedChunk is a chunk whose output waits in memory or in the spool.
type queuedChunk struct {
	packedChunk

	spooled extent
}

// An upload is the content of one object: a segment, or a single chunk.
type upload struct {
	chunks []*queuedChunk
	packed bool
	weight int64
}

// An uploadQueue holds the chunks that wait for the archive. It collects small chunks into segments.
type uploadQueue struct {
	spool     spool
	maxWeight int64        // of a segment
	inMemory  atomic.Int64 // bytes of the queued chunks that are not in the spool

	mu        sync.Mutex
	ready     sync.Cond // signals a change of waiting or stopped
	stopped   bool
	count     int                   // chunks that have not been released
	waiting   []*upload             // for an uploader
	filling   map[time.Time]*upload // segments that still accept chunks, by the day of their fire times
	timer     *time.Timer           // ends those segments
	lastFlush time.Time
}

// add takes ownership of a chunk's data. It never waits for the archive.
func (q *uploadQueue) add(c *queuedChunk, packed bool) error {
	if n := int64(cap(c.data)); q.inMemory.Add(n) > queuedMemory && n > 0 {
		q.inMemory.Add(-n)
		var err error
		c.spooled, err = q.spool.store(c.data)
		if !errors.Is(err, errSpoolStalled) {
			recycle(c.data)
		}
		c.data = nil
		if err != nil {
			return err
		}
	}
	q.mu.Lock()
	q.count++
	room := q.count <= maxQueued && !q.stopped
	switch {
	case room && packed:
		q.pack(c)
	case room:
		q.push(&upload{chunks: []*queuedChunk{c}})
	}
	q.mu.Unlock()
	if !room {
		q.release([]*queuedChunk{c})
		return errSpoolFull
	}
	return nil
}

// pack adds a chunk to a segment. Segments end once in each flushInterval, so a chunk that follows
// an idle period does not wait.
func (q *uploadQueue) pack(c *queuedChunk) {
	day := c.run.day()
	u := q.filling[day]
	if u == nil {
		u = &upload{packed: true}
		q.filling[day] = u
	}
	u.chunks = append(u.chunks, c)
	u.weight += c.weight()
	if u.weight >= q.maxWeight {
		q.push(u)
		delete(q.filling, day)
	}
	if q.timer == nil {
		const together = 20 * time.Millisecond // collects the runs of one fire time
		q.timer = time.AfterFunc(max(together, time.Until(q.lastFlush.Add(flushInterval))), q.flushSegments)
	}
}

func (q *uploadQueue) push(u *upload) {
	q.waiting = append(q.waiting, u)
	q.ready.Signal()
}

// flushSegments passes the segments that are being filled to the uploaders.
func (q *uploadQueue) flushSegments() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.flushLocked()
}

func (q *uploadQueue) flushLocked() {
	if q.timer != nil {
		q.timer.Stop()
		q.timer = nil
	}
	for _, day := range slices.SortedFunc(maps.Keys(q.filling), time.Time.Compare) {
		q.push(q.filling[day])
	}
	clear(q.filling)
	q.lastFlush = time.Now()
}

// stop rejects further chunks, and lets the uploaders end when the queue is empty.
func (q *uploadQueue) stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.flushLocked()
	q.stopped = true
	q.ready.Broadcast()
}

// next waits for an upload. It returns nil if the queue has stopped and is empty.
func (q *uploadQueue) next() *upload {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) == 0 && !q.stopped {
		q.ready.Wait()
	}
	if len(q.waiting) == 0 {
		return nil
	}
	u := q.waiting[0]
	q.waiting[0] = nil
	q.waiting = q.waiting[1:]
	return u
}

// release frees the memory and the spool space of chunks.
func (q *uploadQueue) release(chunks []*queuedChunk) {
	for _, c := range chunks {
		if c.spooled.file != nil {
			q.spool.release(c.spooled)
		}
		q.inMemory.Add(-int64(cap(c.data)))
		recycle(c.data)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.count -= len(chunks)
}

// uploadChunks uploads queued chunks until the writer has stopped and the queue is empty.
func (w *Writer) uploadChunks(ctx context.Context) {
	var o newObject // its buffer is reused, so that a fast job produces no garbage
	for u := w.queue.next(); u != nil; u = w.queue.next() {
		var err error
		o, err = w.encode(ctx, u, o.data[:0])
		if err == nil {
			err = w.upload(ctx, &o)
		}
		if err != nil {
			for _, c := range u.chunks {
				w.health.noteDropped(c.size, err)
			}
		}
		w.queue.release(u.chunks)
	}
}

// upload stores an object, and retries until ctx ends.
func (w *Writer) upload(ctx context.Context, o *newObject) error {
	var err error
	for range ctxtime.Backoff(ctx, time.Second, maxBackoff) {
		if err = w.put(ctx, *o); err == nil {
			return nil
		}
		o.data = bytes.Clone(o.data) // the HTTP transport may still hold the old buffer, which must not be reused
	}
	return err
}

// encode compresses an upload, and may use buf for the result. Only a few calls run at once, because
// each may need a large buffer for the spooled output.
func (w *Writer) encode(ctx context.Context, u *upload, buf []byte) (newObject, error) {
	w.encoding <- struct{}{}
	defer func() { <-w.encoding }()
	if err := ctx.Err(); err != nil {
		return newObject{}, err
	}
	chunks := make([]packedChunk, len(u.chunks))
	for i, c := range u.chunks {
		chunks[i] = c.packedChunk
		if c.spooled.file == nil {
			continue
		}
		if u.packed {
			chunks[i].data = make([]byte, c.size)
		} else {
			chunks[i].data = newBuffer()[:c.size]
			defer recycle(chunks[i].data) //nolint:gocritic // an upload that is not packed has one chunk
		}
		if _, err := c.spooled.file.ReadAt(chunks[i].data, c.spooled.offset); err != nil {
			return newObject{}, fmt.Errorf("read from the spool: %w", err)
		}
	}
	if u.packed {
		return w.archive.encodeSegment(chunks, time.Now().UnixMicro(), u.weight >= w.limits.segmentWeight()), nil
	}
	c := &chunks[0]
	return newObject{key: c.run.folder() + "/" + c.name(), data: w.archive.encoder().EncodeAll(c.data, buf)}, nil
}
