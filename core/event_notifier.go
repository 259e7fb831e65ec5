package core

import (
	"cmp"
	"context"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// A notifier delivers events to the listener one at a time and in order. While the pod runs, loop
// delivers them. At other times, the calls that cause them do.
type notifier struct {
	pod    string
	log    *slog.Logger // nil if Options.OnEvent is set, which receives all events regardless of log level
	panics *slog.Logger // logs panics in the listener
	listen func(Event)
	wake   chan struct{}
	turn   chan struct{} // full while a goroutine is responsible for the delivery

	repeats repeats // used only by loop

	mu    sync.Mutex
	queue []Event
}

func newNotifier(o *Options) *notifier {
	log := cmp.Or(o.Logger, slog.Default())
	n := &notifier{pod: o.Name, panics: log, listen: o.OnEvent, wake: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
	switch {
	case o.OnEvent == nil:
		n.log = log
		n.listen = func(event Event) { event.Log(log) }
	case o.LogEvents:
		n.listen = func(event Event) {
			event.Log(log)
			o.OnEvent(event)
		}
	}
	return n
}

// wants reports whether events of a kind would be delivered or logged. Callers use it to avoid
// building frequent events that would be discarded.
func (n *notifier) wants(kind EventKind) bool {
	if n.log == nil { // OnEvent is set
		return true
	}
	defer func() { _ = recover() }() // the log handler is user code
	event := Event{Kind: kind, Outcome: Outcome{Kind: Succeeded}}
	return n.log.Enabled(context.Background(), event.level()) //nolint:forbidigo // an event outlives the call that caused it
}

// emit queues an event. It never blocks.
func (n *notifier) emit(event Event) {
	event.Pod = n.pod
	n.mu.Lock()
	n.queue = append(n.queue, event)
	n.mu.Unlock()
	clock.Signal(n.wake)
}

// flush delivers the queued events, unless another goroutine will. It does not wait for that
// goroutine, so a listener may call the Scheduler.
func (n *notifier) flush() {
	for n.hasQueued() {
		select {
		case n.turn <- struct{}{}:
			n.deliver(n.takeQueued())
			<-n.turn
		default:
			return
		}
	}
}

func (n *notifier) hasQueued() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.queue) > 0
}

func (n *notifier) takeQueued() []Event {
	n.mu.Lock()
	defer n.mu.Unlock()
	events := n.queue
	n.queue = nil
	return events
}

// loop delivers events until stop is closed, and then delivers the remaining ones and the last
// summaries.
func (n *notifier) loop(stop <-chan struct{}) {
	n.turn <- struct{}{}
	defer func() {
		<-n.turn
		n.flush()
	}()

	var intervalEnd <-chan time.Time // nil while nothing fails, so that an idle pod stays idle
	for {
		select {
		case <-stop:
			n.drain()
			n.deliver(n.repeats.endInterval())
			return
		case <-n.wake:
			n.deliverQueued()
		case <-intervalEnd:
			intervalEnd = nil
			n.deliver(n.repeats.endInterval())
		}
		if intervalEnd == nil && len(n.repeats.series) > 0 {
			intervalEnd = time.After(repeatInterval)
		}
	}
}

func (n *notifier) drain() {
	for more := true; more; {
		more = n.deliverQueued()
	}
}

// deliverQueued delivers the events that are queued now, and reports whether there were any.
func (n *notifier) deliverQueued() bool {
	q := n.takeQueued()
	for i := range q {
		n.repeats.observe(&q[i])
	}
	n.deliver(q)
	return len(q) > 0
}

// deliver passes events to the listener in order. The listener runs in its own goroutine, so a
// panic or runtime.Goexit affects only the event that caused it.
func (n *notifier) deliver(events []Event) {
	for len(events) > 0 {
		done := make(chan struct{})
		go func() {
			defer close(done)
			defer func() {
				if p := recover(); p != nil {
					n.logPanic(panicError(p, debug.Stack()))
				}
			}()
			for len(events) > 0 {
				event := &events[0]
				events = events[1:]
				n.listen(*event)
			}
		}()
		<-done
	}
}

func (n *notifier) logPanic(err error) {
	defer func() { _ = recover() }() // the log handler itself may be what panics
	n.panics.Error("event listener panicked", slog.String("pod", n.pod), slog.Any("error", err))
}
