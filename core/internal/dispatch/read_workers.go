package dispatch

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// minReadTimeout is the readTimeout on a fast store.
const minReadTimeout = time.Second

// awaitRead lets a worker that the chooser has given to a lane wait for the lane's next task.
func (d *Dispatcher) awaitRead(l *laneState) {
	if !l.needsRead(0, d.now.Store) { // the store's clock has stepped back
		d.chooser.Release(l.contender)
		return
	}
	l.readers++
	d.reads.workers++
	d.requestRead(l)
}

// endRead passes the workers that have waited for a read to the lane's tasks.
func (d *Dispatcher) endRead(l *laneState) {
	l.read = nil
	workers := l.readers
	l.readers = 0
	d.reads.workers -= workers
	for range workers {
		switch {
		case d.beginTurn(l):
		case l.hasRoom() && d.mayAwaitRead(l):
			d.awaitRead(l)
		default:
			d.chooser.Release(l.contender)
		}
	}
	d.update(l)
}

func (d *Dispatcher) releaseReaders(l *laneState) {
	d.reads.workers -= l.readers
	for ; l.readers > 0; l.readers-- {
		d.chooser.Release(l.contender)
	}
}

// mayAwaitRead reports whether a worker should wait for a read of the lane.
func (d *Dispatcher) mayAwaitRead(l *laneState) bool {
	if l.read == nil || l.failures > 0 {
		return l.failures == 0
	}
	if l.read.queries == nil {
		return !d.readsHang()
	}
	return d.now.Mono-l.read.since < d.readTimeout()
}

// readsHang reports whether a read has waited in vain for the others, as beside an unresponsive shard.
func (d *Dispatcher) readsHang() bool {
	q := &d.reads
	return len(q.waiting) > 0 && d.now.Mono-max(q.waiting[0].since, q.movedAt) >= d.readTimeout()
}

// readTimeout returns how long workers wait for a read, so that no lower priority passes.
func (d *Dispatcher) readTimeout() time.Duration { return max(minReadTimeout, 10*d.host.RoundTrip()) }

// superviseRead repeats a failed read and frees the workers of a slow one. It returns when it must be
// called again.
func (d *Dispatcher) superviseRead(l *laneState) clock.Micros {
	switch {
	case l.readers > 0 && d.mayAwaitRead(l):
		return d.now.Store + clock.FromDuration(minReadTimeout)/4
	case l.read != nil:
		d.releaseReaders(l)
	case l.retryAt > d.now.Store:
		return l.retryAt
	case l.failures > 0:
		d.requestRead(l)
	}
	return clock.Never
}
