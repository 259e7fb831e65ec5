// Package shutdown divides the time of a graceful shutdown between the pod, its event listener, the
// program around it and the store, so that the whole shutdown has one bound.
package shutdown

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// DefaultDrain is the default of the drain timeout.
	DefaultDrain = 30 * time.Second

	// Overhead is the longest time that a shutdown takes beyond the drain timeout.
	Overhead = 10 * time.Second
)

// A Deadline is the time at which a step of a shutdown gives up.
type Deadline struct {
	drained   time.Time // the end of the drain timeout
	extension *extension
	after     time.Duration
}

// Left returns the time until the deadline, which is negative once it has passed.
func (d Deadline) Left() time.Duration {
	drained := d.drained
	if d.extension != nil {
		if end := d.extension.end.Load(); end != nil && end.After(drained) {
			drained = *end
		}
	}
	return time.Until(drained.Add(d.after))
}

// An extension holds the time until which a pod has waited beyond its drain timeout.
type extension struct{ end atomic.Pointer[time.Time] }

type extensionKey struct{}

// Extendable returns a context for a pod that finishes the runs which cannot be repeated, however
// long they take. All deadlines that derive from the context then count from the end of those runs.
func Extendable(ctx context.Context) context.Context {
	return context.WithValue(ctx, extensionKey{}, new(extension))
}

// Deadlines holds the deadlines of one shutdown. A step that ends early leaves its time to the later ones.
type Deadlines struct {
	Handlers Deadline // the pod cancels the remaining handlers
	Outcomes Deadline // the pod stops waiting for the store to save their outcomes
	Pod      Deadline // the pod cancels all store calls, including the end of its session
	Exports  Deadline // the command stops waiting for its archive, traces and HTTP requests
	Log      Deadline // the command stops waiting for the reader of its log

	listener Deadline // see ForListener
	store    Deadline // see LimitClose
}

// Begin returns the deadlines of a shutdown that begins now. A negative drain counts as zero.
func Begin(ctx context.Context, drain time.Duration) *Deadlines {
	drained := time.Now().Add(max(drain, 0))
	shared, _ := ctx.Value(extensionKey{}).(*extension)
	after := func(d time.Duration) Deadline { return Deadline{drained, shared, d} }
	return &Deadlines{
		Handlers: after(0),
		listener: after(5 * time.Second), // a cancelled handler has this long to return
		Outcomes: after(7 * time.Second),
		Pod:      after(7500 * time.Millisecond),
		Exports:  after(8500 * time.Millisecond),
		store:    after(9 * time.Second),
		Log:      after(9500 * time.Millisecond),
	}
}

// Watch returns a function that returns the deadlines of a shutdown. The shutdown begins when ctx
// ends, or at the first call if that is earlier.
func Watch(ctx context.Context, drain time.Duration) func() *Deadlines {
	begin := sync.OnceValue(func() *Deadlines { return Begin(ctx, drain) })
	stop := context.AfterFunc(ctx, func() { begin() })
	return func() *Deadlines {
		stop()
		return begin()
	}
}

// MayExtend reports whether the shutdown belongs to an [Extendable] context.
func (d *Deadlines) MayExtend() bool { return d.Handlers.extension != nil }

// Extend moves the end of the drain timeout to the present, if that is later and the shutdown may
// be extended.
func (d *Deadlines) Extend() {
	if d.MayExtend() {
		d.Handlers.extension.end.Store(new(time.Now()))
	}
}

// ForListener returns how long the event listener may still take after the pod has stopped.
func (d *Deadlines) ForListener() time.Duration {
	const least = 500 * time.Millisecond // for the events of a pod that has used all of its time
	return max(least, d.listener.Left())
}

// A CloseLimiter is a store whose Close method can take long.
type CloseLimiter interface{ LimitClose(limit time.Duration) }

// LimitClose tells a store how much time is left for its Close method. Only a store whose Close
// waits for other processes needs to know. An extendable shutdown sets no limit, because other pods
// may need the store to finish their runs.
func (d *Deadlines) LimitClose(store any) {
	if s, ok := store.(CloseLimiter); ok && !d.MayExtend() {
		s.LimitClose(d.store.Left())
	}
}
