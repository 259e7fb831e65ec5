package report

import (
	"context"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Notifier delivers events to the listener one at a time and in order. During Run, loop delivers
// them. At other times, the calls that cause them do.
type Notifier struct {
	pod      string
	log      *slog.Logger // nil if Options.OnEvent is set, which receives all events regardless of log level
	problems *slog.Logger // logs dropped events, and panics in the listener
	listen   func(jobtype.Event)
	wake     chan struct{}
	turn     chan struct{} // full while a goroutine is responsible for the delivery
	queue    eventQueue
	warning  atomic.Bool // a warning is being logged

	repeats repeats // used only by loop
}

// NewNotifier returns a Notifier for the named pod. It passes each event to onEvent, which may be nil,
// and logs it if onEvent is nil or logEvents is true.
func NewNotifier(pod string, log *slog.Logger, onEvent func(jobtype.Event), logEvents bool, storeClock *clock.Clock) *Notifier {
	n := &Notifier{pod: pod, problems: log, listen: onEvent, wake: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
	n.queue.clock = storeClock
	switch {
	case onEvent == nil:
		n.log = log
		n.listen = func(event jobtype.Event) { event.Log(log) }
	case logEvents:
		n.listen = func(event jobtype.Event) {
			event.Log(log)
			onEvent(event)
		}
	}
	return n
}

// Wants reports whether events of a kind would be delivered or logged. Callers use it to avoid
// building frequent events that would be discarded.
func (n *Notifier) Wants(kind jobtype.EventKind) bool {
	if n.log == nil { // OnEvent is set
		return true
	}
	defer func() { _ = recover() }() // the log handler is user code
	event := jobtype.Event{Kind: kind, Outcome: jobtype.Outcome{Kind: jobtype.Succeeded}}
	return n.log.Enabled(context.Background(), event.Level()) //nolint:forbidigo // an event outlives the call that caused it
}

// Emit queues an event. It never blocks, because a pod must keep working beside a listener that hangs.
func (n *Notifier) Emit(event jobtype.Event) {
	if !n.queue.push(&event) {
		n.warnOfDrops(dropReportInterval)
	}
	clock.Signal(n.wake)
}

// Flush delivers the queued events, unless another goroutine will. It does not wait for that
// goroutine, so a listener may call the Scheduler.
func (n *Notifier) Flush() {
	for n.queue.length() > 0 {
		select {
		case n.turn <- struct{}{}:
			n.deliver(func(*jobtype.Event) {})
			<-n.turn
		default:
			return
		}
	}
}

// Start delivers events in the background. The returned function delivers the remaining events, and
// drops those that the listener cannot take within limit.
func (n *Notifier) Start() (stop func(limit time.Duration)) {
	stopping, expired, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		n.loop(stopping, expired)
	}()
	return func(limit time.Duration) {
		close(stopping)
		// A listener that falls behind gets the second half of its time for the failures alone. The last
		// tenth is for the report of what it has missed.
		if !awaitDone(done, limit/2) {
			n.queue.drop(routine)
			if !awaitDone(done, limit/2-limit/10) {
				close(expired)
				n.queue.drop(func(*jobtype.Event) bool { return true })
			}
		}
		if logged := n.warnOfDrops(0); logged != nil {
			awaitDone(logged, limit/20)
		}
		awaitDone(done, limit/20)
	}
}

// awaitDone reports whether done is closed within the limit.
func awaitDone(done <-chan struct{}, limit time.Duration) bool {
	select {
	case <-done:
		return true
	case <-time.After(limit):
		return false
	}
}

// loop delivers events until stop is closed, and then delivers the remaining ones. The last summaries
// follow unless the time has expired.
func (n *Notifier) loop(stop, expired <-chan struct{}) {
	n.turn <- struct{}{}
	defer func() {
		<-n.turn
		n.Flush()
	}()

	var intervalEnd <-chan time.Time // nil while nothing fails, so that an idle pod stays idle
	for {
		select {
		case <-stop:
			n.deliver(n.repeats.observe)
			select {
			case <-expired:
			default:
				n.emitSummaries()
			}
			return
		case <-n.wake:
			n.deliver(n.repeats.observe)
		case <-intervalEnd:
			intervalEnd = nil
			n.emitSummaries()
		}
		if intervalEnd == nil && len(n.repeats.series) > 0 {
			intervalEnd = time.After(repeatInterval)
		}
	}
}

func (n *Notifier) emitSummaries() {
	summaries := n.repeats.endInterval()
	for i := range summaries {
		n.Emit(summaries[i])
	}
}

// deliver passes as many events to the listener as are queued now, each after prepare has seen it.
// The listener runs in its own goroutine, so a panic or runtime.Goexit affects only the event that
// caused it.
func (n *Notifier) deliver(prepare func(*jobtype.Event)) {
	for left := n.queue.length(); left > 0; {
		done := make(chan struct{})
		go func() {
			defer close(done)
			defer func() {
				if p := recover(); p != nil {
					n.logPanic(PanicError(p, debug.Stack()))
				}
			}()
			for left > 0 {
				left--
				if event := n.queue.pop(); event != nil {
					event.Pod = n.pod
					prepare(event)
					n.listen(*event)
				}
			}
		}()
		<-done
	}
}

func (n *Notifier) logPanic(err error) {
	defer func() { _ = recover() }() // the log handler itself may be what panics
	n.problems.Error("event listener panicked", slog.String("pod", n.pod), slog.Any("error", err))
}

// warnOfDrops logs that events were dropped, unless the last warning is more recent than the given
// time. It does so in the background, because the log handler may be the listener that hangs. It
// returns nil if no warning is due.
func (n *Notifier) warnOfDrops(after time.Duration) (logged <-chan struct{}) {
	if n.warning.Load() {
		return nil
	}
	total := n.queue.warningDue(after)
	if total == 0 {
		return nil
	}
	n.warning.Store(true)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer n.warning.Store(false)
		defer func() { _ = recover() }() // the log handler is user code
		n.problems.Warn("the event listener cannot keep up, so events are dropped; make Options.OnEvent and the log handler return quickly",
			slog.String("pod", n.pod), slog.Int("total", total))
	}()
	return done
}
