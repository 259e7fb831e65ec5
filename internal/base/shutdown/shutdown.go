// Package shutdown divides the time of a graceful shutdown between the pod, its event listener, the
// program around it and the store, so that the whole shutdown has one bound.
package shutdown

import (
	"context"
	"sync"
	"time"
)

// Overhead is the longest time that a shutdown takes beyond the drain timeout.
const Overhead = 10 * time.Second

// Deadlines holds the times at which the steps of a shutdown give up. A step that ends early leaves
// its time to the later ones.
type Deadlines struct {
	Handlers time.Time // the pod cancels the remaining handlers
	Outcomes time.Time // the pod stops waiting for the store to save their outcomes
	Pod      time.Time // the pod cancels all store calls, including the end of its session
	Exports  time.Time // the command stops waiting for its archive, traces and HTTP requests
	Store    time.Time // a Raft member stops waiting for other pods, and stops trying to leave
	Log      time.Time // the command stops waiting for the reader of its log

	listener time.Time
}

// From returns the deadlines of a shutdown that begins at start. A negative drain counts as zero.
func From(start time.Time, drain time.Duration) Deadlines {
	drained := start.Add(max(drain, 0))
	return Deadlines{
		Handlers: drained,
		listener: drained.Add(5 * time.Second), // a cancelled handler has this long to return
		Outcomes: drained.Add(7 * time.Second),
		Pod:      drained.Add(7500 * time.Millisecond),
		Exports:  drained.Add(8500 * time.Millisecond),
		Store:    drained.Add(9 * time.Second),
		Log:      drained.Add(9500 * time.Millisecond),
	}
}

// Watch returns a function that returns the deadlines of a shutdown. The shutdown begins when ctx
// ends, or at the first call if that is earlier.
func Watch(ctx context.Context, drain time.Duration) func() Deadlines {
	begin := sync.OnceValue(func() Deadlines { return From(time.Now(), drain) })
	stop := context.AfterFunc(ctx, func() { begin() })
	return func() Deadlines {
		stop()
		return begin()
	}
}

// ForListener returns how long the event listener may still take after the pod has stopped.
func (d Deadlines) ForListener() time.Duration {
	const least = 500 * time.Millisecond // for the events of a pod that has used all of its time
	return max(least, time.Until(d.listener))
}

// LimitClose tells a store how much time is left for its Close method. Only a store whose Close
// waits for other processes needs to know.
func (d Deadlines) LimitClose(store any) {
	if s, ok := store.(interface{ LimitClose(limit time.Duration) }); ok {
		s.LimitClose(time.Until(d.Store))
	}
}
