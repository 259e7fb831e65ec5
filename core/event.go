package core

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/internal/base/cliptext"
)

// An Event describes something that a [Scheduler] did or observed. Fields that do not apply to the
// event's Kind are zero.
//
// Events go to the Scheduler that recorded the outcome. Calls such as [Scheduler.CancelTask] can end a task
// without a pod, so set [Options.OnEvent] in producers too. Without [Scheduler.Run], such a call delivers its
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
	// [ErrTimeout], [ErrCancelled] or a description of the outcome. After a timeout, it always matches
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

	// ByRequest is true if the outcome or retry was recorded by a call such as [Scheduler.CancelTask]
	// or [Scheduler.WaitTask], or by the delivery of an upstream job's trigger.
	ByRequest bool

	summarized bool // an EventRepeated will stand for this event
}

// EventKind identifies the type of an [Event].
type EventKind uint8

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
	EventDropped                         // the listener was too slow, and has missed Count events; see [Options.OnEvent]
)

//nolint:gochecknoglobals // constant table
var eventNames = []string{
	"", "claimed", "started", "retry", "ended", "skipped", "conflict", "refused", "session", "pod", "clock", "store", "unserved", "unreadable", "space",
	"repeated", "stuck", "suspect", "dropped",
}

// String returns the kind's name.
func (k EventKind) String() string { return format.EnumString("event", eventNames, uint8(k)) }

// intended reports whether the event is only the expected result of a call, such as a cancellation.
// One call can cause thousands of those.
func (e *Event) intended() bool {
	return e.ByRequest && (e.Kind == EventSkipped || e.Outcome.Kind == Cancelled)
}

// level returns the level at which the event is logged.
func (e *Event) level() slog.Level {
	if e.summarized || e.intended() {
		return slog.LevelDebug
	}
	switch e.Kind {
	case EventClaimed, EventStarted, EventConflict:
		return slog.LevelDebug
	case EventRetry:
		if e.Tried.Snoozed {
			return slog.LevelDebug
		}
		return slog.LevelWarn
	case EventRefused, EventPod, EventClock, EventUnserved, EventUnreadable, EventSpace, EventRepeated, EventStuck, EventSuspect, EventDropped:
		return slog.LevelWarn
	case EventSession, EventStore:
		if e.Err != nil {
			return slog.LevelWarn
		}
		return slog.LevelInfo
	case EventSkipped:
		return slog.LevelInfo
	case EventEnded:
		if e.Outcome.Kind == Succeeded {
			return slog.LevelDebug
		}
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

// message returns the event's log message, which is written for operators.
func (e *Event) message() string {
	switch e.Kind {
	case EventClaimed:
		return "claimed a fire time"
	case EventStarted:
		return "run started"
	case EventRetry:
		if e.Tried.Snoozed {
			return "run was snoozed by its handler"
		}
		return "run did not succeed and will be retried"
	case EventEnded, EventSkipped:
		return e.Outcome.Kind.message()
	case EventConflict:
		return "another pod claimed the fire time first, which is harmless"
	case EventRefused:
		return "run result was discarded because the run had already been taken over or abandoned"
	case EventSession:
		if e.Err != nil {
			return "session lost; this pod will open a new session, and its runs continue unless their disconnect policy is stop"
		}
		return "session opened; this pod is ready to claim jobs"
	case EventPod:
		return "another pod is dead; its runs are handled according to each job's recover policy"
	case EventClock:
		return "the clock of a pod is wrong; synchronize it, preferably with NTP"
	case EventStore:
		return e.storeMessage()
	case EventUnserved:
		return "a job is due but no live pod can run it; start a pod that serves its handler and queue"
	case EventUnreadable:
		return "this pod cannot read a job and leaves it to other pods; fix the cause on this machine, or replace or delete the job"
	case EventSpace:
		return "the store is nearly full; add capacity or delete jobs and tasks (belfry doctor gives the steps for this backend)"
	case EventStuck:
		return "a handler ignores its cancellation and keeps its worker; make it return when its context ends, and restart this pod"
	case EventSuspect:
		return "starting a run that was present at repeated crashes; if this pod crashes now, that run is the likely cause"
	case EventDropped:
		return "this log has missed events, because it or the event listener was too slow"
	case EventRepeated:
		if e.Outcome.Kind == 0 {
			return "more runs did not succeed and will be retried; only the latest is shown"
		}
		return "more runs ended without success; only the latest is shown"
	}
	return e.Kind.String()
}

func (k OutcomeKind) message() string {
	switch k {
	case Succeeded:
		return "run succeeded"
	case Failed:
		return "run failed with no retries left"
	case TimedOut:
		return "run timed out with no retries left"
	case Cancelled:
		return "run was cancelled"
	case Lost:
		return "run was lost; its result is unknown"
	case SkippedMisfire:
		return "fire time skipped: it was not claimed in time (misfire)"
	case SkippedOverlap:
		return "fire time skipped: an earlier run of the job was still active (overlap)"
	}
	return k.String()
}

func (e *Event) storeMessage() string {
	switch {
	case e.Err == nil:
		return "the store is available again"
	case errors.Is(e.Err, ErrEpoch):
		return "the store was emptied or rolled back: this pod claims nothing until you run belfry adopt"
	case errors.Is(e.Err, ErrMoved):
		return "a different store server is responding; claims are paused briefly"
	case errors.Is(e.Err, errs.ErrDownstreamNotRun):
		return "a downstream job could not be triggered"
	case e.Trigger.Job != "":
		return "a job's record has disappeared from the store; its run is cancelled"
	}
	return "the store is unreachable or rejected a write; retrying"
}

// LogValue implements [slog.LogValuer]. It returns a group with the same attributes that
// [Event.Log] writes.
func (e Event) LogValue() slog.Value { return slog.GroupValue(e.attrs()...) }

// output returns the end of an unsuccessful run's output, where most programs print the cause of a
// failure.
func (e *Event) output() string {
	const most = 500
	text := e.Tried.Output
	ended := e.Kind == EventEnded || e.Kind == EventRepeated && e.Outcome.Kind != 0
	if ended && e.Outcome.Kind != Succeeded {
		text = e.Outcome.Output
	}
	return cliptext.Tail(strings.TrimSpace(text), most)
}

// errorText returns the error for the log. It prefers the stored text, whose length is limited.
func (e *Event) errorText() string {
	switch {
	case e.Outcome.Kind != 0:
		return e.Outcome.Error
	case e.Tried.Error != "":
		return e.Tried.Error
	case e.Err != nil:
		return e.Err.Error()
	}
	return ""
}

func (e *Event) attrs() []slog.Attr {
	a := []slog.Attr{slog.String("event", e.Kind.String()), slog.String("pod", e.Pod)}
	if e.Kind == EventRepeated {
		a = append(a, slog.String("handler", e.Handler), slog.Int("count", e.Count))
	}
	if e.Kind == EventDropped {
		a = append(a, slog.Int("count", e.Count), slog.Time("since", e.Time))
	}
	if e.Session != "" {
		a = append(a, slog.String("session", e.Session))
	}
	if e.Trigger.Job != "" {
		a = append(a, slog.String("job", e.Trigger.Job))
	}
	if !e.Trigger.Fire.IsZero() {
		a = append(a, slog.Time("fire", e.Trigger.Fire))
	}
	switch {
	case (e.Kind == EventRetry || e.Kind == EventRepeated) && e.Tried.Number > 0:
		// The message, error and output describe the attempt that ended. The next one has no token yet.
		a = append(a, slog.Int("attempt", e.Tried.Number), slog.Int("next_attempt", e.Attempt))
	case e.Attempt > 0:
		a = append(a, slog.Int("attempt", e.Attempt), slog.Uint64("token", e.Token))
	}
	if e.Outcome.Kind != 0 {
		a = append(a, slog.String("outcome", e.Outcome.Kind.String()))
		if e.Outcome.Count > 1 {
			a = append(a, slog.Int("count", e.Outcome.Count))
		}
		if e.Outcome.Reason != "" {
			a = append(a, slog.String("reason", e.Outcome.Reason))
		}
	}
	if out := e.output(); out != "" {
		a = append(a, slog.String("output", out))
	}
	if e.Late > 0 {
		a = append(a, slog.Duration("late", e.Late))
	}
	if e.Took > 0 {
		a = append(a, slog.Duration("took", e.Took))
	}
	if !e.Retry.IsZero() {
		a = append(a, slog.Time("retry", e.Retry))
	}
	if text := e.errorText(); text != "" {
		a = append(a, slog.String("error", text))
	}
	return a
}

// Log writes the event to the given logger. By default, a pod logs every event in this way. If you
// set [Options.OnEvent], also set [Options.LogEvents] to keep the default logging.
//
// If a job or the tasks of a handler fail more than ten times in a minute, Log writes the further
// failures at debug level only. The pod reports them once a minute in an [EventRepeated].
//
// Full logging resumes after a minute with at most ten failures. A pod summarizes up to 1,000 jobs and task
// handlers. Further handlers share one summary, and further jobs are logged in full. The cancellations and
// skips of [Event.ByRequest] are logged at debug level.
func (e Event) Log(log *slog.Logger) {
	ctx := context.Background() //nolint:forbidigo // an event outlives the call that caused it
	if l := e.level(); log.Enabled(ctx, l) {
		log.LogAttrs(ctx, l, e.message(), e.attrs()...) //nolint:sloglint // the message is one of a few constants
	}
}
