package pod

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// An inbox carries messages from other goroutines to the pod's event loop.
type inbox struct {
	wake                chan struct{}
	awaitingCompletions atomic.Bool  // the loop cannot claim until a handler returns
	skipWakeFrom        atomic.Int64 // monotonic time after which the loop's own timer fires soon enough for completions
	batchWindow         atomic.Int64 // how long completions are collected, in nanoseconds

	taken inboxLists // the lists that the loop is processing

	mu            sync.Mutex
	wakeRequested bool // a wake-up is scheduled for the collected completions
	inboxLists
}

// inboxLists holds the messages in an inbox.
type inboxLists struct {
	calls       []func(clock.Reading)
	batches     []*batch
	completions []*completion
	reads       []*heldJob // decoded records, each in a new heldJob
	hints       []storetype.Change
}

// maxHints is the maximum number of queued change notifications. Further ones are dropped, which is
// safe because they are only hints.
const maxHints = 10000

// A completion is the result of a handler call. It is smaller than an event, because a burst
// produces thousands of completions.
type completion struct {
	run *heldRun
	step.RunResult
	eventType step.EventType // step.EventFinished or step.EventReleased
}

// event converts the completion to an event for the job's state transition.
func (c *completion) event() step.Event {
	return step.Event{Type: c.eventType, RunResult: c.RunResult, Run: &c.run.run}
}

func (in *inbox) call(f func(clock.Reading)) {
	in.mu.Lock()
	in.calls = append(in.calls, f)
	in.mu.Unlock()
	clock.Signal(in.wake)
}

func (in *inbox) batch(b *batch) {
	in.mu.Lock()
	in.batches = append(in.batches, b)
	in.mu.Unlock()
	clock.Signal(in.wake)
}

// complete posts a handler's result. Results of short handlers do not wake the event loop until
// their worker goes idle, because a wake-up costs more than such a handler.
//
//nolint:revive // the flag describes the handler call
func (in *inbox) complete(c *completion, short bool) {
	in.mu.Lock()
	in.completions = append(in.completions, c)
	in.mu.Unlock()
	if !short || in.awaitingCompletions.Load() {
		clock.Signal(in.wake)
	}
}

// flush schedules a wake-up of the event loop for the collected completions, unless the loop's own
// timer fires soon enough. The wake-up is delayed by the batch window. This leaves the CPU to other
// pods on the machine that are starting runs for the same fire time.
func (in *inbox) flush(now time.Duration) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.completions) > 0 && !in.wakeRequested && time.Duration(in.skipWakeFrom.Load()) > now {
		in.wakeRequested = true
		time.AfterFunc(time.Duration(in.batchWindow.Load()), func() { clock.Signal(in.wake) })
	}
}

func (in *inbox) read(jobs []*heldJob) {
	if len(jobs) == 0 {
		return
	}
	in.mu.Lock()
	in.reads = append(in.reads, jobs...)
	in.mu.Unlock()
	clock.Signal(in.wake)
}

func (in *inbox) hint(c storetype.Change) {
	in.mu.Lock()
	if len(in.hints) < maxHints {
		in.hints = append(in.hints, c)
	}
	in.mu.Unlock()
	clock.Signal(in.wake)
}

// take empties the inbox and returns its messages. The result is valid only until the next call,
// because the lists are double-buffered.
func (in *inbox) take() *inboxLists {
	t := &in.taken
	t.calls = resetSlice(t.calls)
	t.batches = resetSlice(t.batches)
	t.completions = resetSlice(t.completions)
	t.reads = resetSlice(t.reads)
	t.hints = resetSlice(t.hints)
	in.mu.Lock()
	defer in.mu.Unlock()
	in.wakeRequested = false
	in.inboxLists, in.taken = in.taken, in.inboxLists
	return t
}

// maxSpare is the largest capacity of a slice that is reused.
const maxSpare = 1 << 14

// resetSlice clears list for reuse. It returns nil if the list is too large to keep.
func resetSlice[T any](list []T) []T {
	if cap(list) > maxSpare {
		return nil
	}
	clear(list)
	return list[:0]
}
