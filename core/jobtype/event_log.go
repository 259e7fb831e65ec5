package jobtype

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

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

// intended reports whether the event is only the expected result of a call, such as a cancellation.
// One call can cause thousands of those.
func (e *Event) intended() bool {
	return e.ByRequest && (e.Kind == EventSkipped || e.Outcome.Kind == Cancelled)
}

// Level returns the level at which the event is logged.
func (e *Event) Level() slog.Level {
	if e.Summarized || e.intended() {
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

func (e *Event) storeMessage() string {
	switch {
	case e.Err == nil:
		return "the store is available again"
	case errors.Is(e.Err, errs.ErrEpoch):
		return "the store was emptied or rolled back: this pod claims nothing until you run belfry adopt"
	case errors.Is(e.Err, errs.ErrMoved):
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
	return textutil.Tail(strings.TrimSpace(text), most)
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
// set core.Options.OnEvent, also set core.Options.LogEvents to keep the default logging.
//
// If a job or the tasks of a handler fail more than ten times in a minute, Log writes the further
// failures at debug level only. The pod reports them once a minute in an [EventRepeated].
//
// Full logging resumes after a minute with at most ten failures. A pod summarizes up to 1,000 jobs and task
// handlers. Further handlers share one summary, and further jobs are logged in full. The cancellations and
// skips of [Event.ByRequest] are logged at debug level.
func (e Event) Log(log *slog.Logger) {
	ctx := context.Background() //nolint:forbidigo // an event outlives the call that caused it
	if l := e.Level(); log.Enabled(ctx, l) {
		log.LogAttrs(ctx, l, e.message(), e.attrs()...) //nolint:sloglint // the message is one of a few constants
	}
}
