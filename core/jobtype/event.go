package jobtype

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
)

// An Event describes something that a core.Scheduler did or observed. Fields that do not apply to the
// event's Kind are zero.
//
// Events go to the Scheduler that recorded the outcome. Calls such as core.Scheduler.CancelTask can end a task
// without a pod, so set core.Options.OnEvent in producers too. Without core.Scheduler.Run, such a call delivers its
// event itself. Events are not stored, so a crash can lose them, and a restore or migration emits none.
type Event struct {
	Kind    EventKind
	Time    time.Time // time of the event according to the backend's clock
	Pod     string
	Session string // for EventSession and EventPod: the session that was opened or ended
	Trigger Trigger
	Handler string // the job's handler name; set in events about runs and skipped fire times
	Attempt int    // for EventRetry: the next attempt
	Token   uint64
	Outcome Outcome       // set for EventEnded and EventSkipped
	Late    time.Duration // for EventStarted: the delay between the due time (fire time plus jitter) and the start
	Took    time.Duration // for EventEnded: the duration of the run
	Retry   time.Time     // for EventRetry: when the next attempt is due
	Tried   Attempt       // for EventRetry: the unsuccessful attempt

	// Err is set for EventRetry, and for EventEnded unless the run has succeeded. It is the error that
	// the handler returned, so [errors.Is] and [errors.As] work. If no handler returned an error, it is
	// core.ErrTimeout, core.ErrCancelled or a description of the outcome. After a timeout, it always matches
	// ErrTimeout and [context.DeadlineExceeded] too. See [EventKind] for the other kinds.
	//
	// If a handler returns ctx.Err() after a timeout, Err matches [context.Canceled] as well, so test for
	// ErrTimeout first.
	Err error

	// Waited is the part of the start delay (the Late field) that was caused by the job's own
	// policies. For example, a run may wait for a retry backoff, for a slot in a concurrency group,
	// or for the previous run to end.
	Waited time.Duration

	// Count is the number of failures that an EventRepeated stands for. The other fields of that event
	// describe the latest of them. For EventDropped, it is the number of events that the listener has
	// missed since the previous such report, and Time is when the first of them happened.
	Count int

	// ByRequest is true if the outcome or retry was recorded by a call such as core.Scheduler.CancelTask
	// or core.Scheduler.WaitTask, or by the delivery of an upstream job's trigger.
	ByRequest bool

	// Summarized is true if an EventRepeated will stand for this event.
	Summarized bool
}

// EventKind identifies the type of an [Event].
type EventKind uint8

// String returns the kind's name.
func (k EventKind) String() string { return format.EnumString("event", eventNames, uint8(k)) }

// Event kinds.
const (
	EventClaimed    EventKind = iota + 1 // this pod claimed a trigger
	EventStarted                         // a handler is starting
	EventRetry                           // an attempt failed, was lost or snoozed, and the run will get another attempt
	EventEnded                           // a run ended and has an outcome
	EventSkipped                         // fire times were skipped by a policy
	EventConflict                        // another pod claimed the trigger first; this is harmless
	EventRefused                         // a run's result was rejected because another attempt had started or an outcome was already recorded
	EventSession                         // this pod's session was opened, lost or ended; if it was lost, Err gives the reason
	EventPod                             // another pod's session was ended because its heartbeats stopped
	EventClock                           // a pod's clock is wrong; Err identifies the pod
	EventStore                           // the store is unreachable or has changed (Err is set), or has recovered (Err is nil)
	EventUnserved                        // no live pod serves the handler or queue named in Err
	EventUnreadable                      // this pod cannot read a job's record and leaves the job to other pods; Err gives the reason
	EventSpace                           // the store is close to full; Err gives the amounts
	EventRepeated                        // a summary of the failures that [Event.Log] has omitted; each was also delivered as its own event
	EventStuck                           // a handler has ignored its cancellation for five seconds; Err has its stack trace
	EventSuspect                         // a run that has lost its pod repeatedly is starting apart from other such runs
	EventDropped                         // the listener was too slow, and has missed Count events; see core.Options.OnEvent
)

//nolint:gochecknoglobals // constant table
var eventNames = []string{
	"", "claimed", "started", "retry", "ended", "skipped", "conflict", "refused", "session", "pod", "clock", "store", "unserved", "unreadable", "space",
	"repeated", "stuck", "suspect", "dropped",
}
