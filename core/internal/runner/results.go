package runner

import (
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A Result reports the end of a call. An abandoned call has two: first its outcome, and later the
// return of its handler. A Result is smaller than an event, because a burst produces thousands.
type Result struct {
	step.RunResult // Started is 0 if the handler was not called

	Call *Call
	Type step.EventType // of the event for the job's record
	Last bool           // the call needs no worker any more
	Late bool           // an earlier result has reported the outcome
}

// Event converts the result to an event for the job's state transition.
func (r *Result) Event() step.Event {
	event := step.Event{Type: r.Type, RunResult: r.RunResult}
	if r.Started != 0 {
		event.Run = &r.Call.Run
	}
	return event
}

// results collects the results for the event loop. Those of brief handlers do not wake it until their
// worker goes idle, because a wake-up costs more than such a handler.
type results struct {
	eventloop.Mailbox[*Result]

	loop        *eventloop.Loop
	urgent      atomic.Bool
	window      atomic.Int64 // in nanoseconds
	wakesAt     atomic.Int64 // monotonic time of the loop's own timer
	wakePending atomic.Bool
}

// flush wakes the event loop after the batch window, unless its own timer fires soon enough. The delay
// leaves the CPU to other pods on the machine that are starting runs for the same fire time.
func (r *results) flush(now time.Duration) {
	window := time.Duration(r.window.Load())
	if r.Len() > 0 && time.Duration(r.wakesAt.Load()) > now+window && !r.wakePending.Swap(true) {
		time.AfterFunc(window, r.loop.Wake)
	}
}

// Sleep tells the runner until when the event loop sleeps, and for how long results may wait meanwhile.
// Urgent results do not wait, because the loop cannot claim until a handler returns.
func (r *Runner) Sleep(until, window time.Duration, urgent bool) {
	r.results.wakesAt.Store(int64(until))
	r.results.window.Store(int64(window))
	r.results.urgent.Store(urgent)
}

// Results removes and returns the results. The list is valid only until the next call.
func (r *Runner) Results() []*Result {
	r.results.wakePending.Store(false)
	list := r.results.Take()
	for _, result := range list {
		if result.Last {
			r.count(result.Call, -1)
		}
	}
	return list
}
