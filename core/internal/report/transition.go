package report

import (
	"cmp"
	"errors"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A Transition is a committed state transition. Both pods and clients derive their events about
// outcomes and retries from it.
type Transition struct {
	Spec    *jobdef.Spec
	Effects *step.Effects
	At      clock.Micros
	PodOf   func(session string) string
}

// Report emits an event for each outcome and each retry.
func (t *Transition) Report(listener Listener) {
	for i := range t.Effects.Ended {
		outcome := &t.Effects.Ended[i]
		if outcome.Kind != step.Succeeded || listener.Wants(EventEnded) {
			listener.Emit(t.outcomeEvent(outcome))
		}
	}
	for i := range t.Effects.Retries {
		listener.Emit(t.retryEvent(&t.Effects.Retries[i]))
	}
}

func (t *Transition) outcomeEvent(outcome *step.EndedRun) Event {
	event := Event{
		Kind:    EventEnded,
		Time:    t.At.Time(),
		Outcome: *step.OutcomeOf(t.Spec, outcome, t.PodOf),
		Handler: t.Spec.HandlerName(),
		Attempt: outcome.Run.Attempt,
		Token:   outcome.Run.Token,
	}
	event.Trigger = event.Outcome.Trigger
	if outcome.Kind == step.SkippedMisfire || outcome.Kind == step.SkippedOverlap {
		event.Kind = EventSkipped
		return event
	}
	event.Err = attemptError(outcome.Err, outcome.Kind, cmp.Or(outcome.Error, outcome.Reason))
	if outcome.Start != 0 {
		event.Took = (outcome.End - outcome.Start).Duration()
	}
	return event
}

func (t *Transition) retryEvent(run *step.RetriedRun) Event {
	event := Event{
		Kind:    EventRetry,
		Time:    t.At.Time(),
		Trigger: step.Trigger{Job: t.Spec.ID, Fire: run.Fire.Time()},
		Handler: t.Spec.HandlerName(),
		Attempt: run.Attempt,
		Retry:   run.Due.Time(),
	}
	if n := len(run.PastAttempts); n > 0 {
		event.Tried = run.PastAttempts[n-1].Describe(t.PodOf)
		event.Err = attemptError(run.Err, event.Tried.Kind, event.Tried.Error)
	}
	return event
}

// attemptError returns the handler's error. If an attempt was unsuccessful without one, it returns an
// error that describes the outcome.
func attemptError(returned error, kind step.OutcomeKind, text string) error {
	switch {
	case returned != nil && kind == step.TimedOut:
		return errors.Join(returned, errs.ErrTimeout) // the handler has usually returned context.Canceled
	case returned != nil, kind == step.Succeeded:
		return returned
	case kind == step.TimedOut:
		return errs.ErrTimeout
	case kind == step.Cancelled:
		return errs.ErrCancelled
	}
	return errors.New(cmp.Or(text, kind.String()))
}
