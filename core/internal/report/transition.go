package report

import (
	"cmp"
	"errors"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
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
		if outcome.Kind != jobtype.Succeeded || listener.Wants(jobtype.EventEnded) {
			listener.Emit(t.outcomeEvent(outcome))
		}
	}
	for i := range t.Effects.Retries {
		listener.Emit(t.retryEvent(&t.Effects.Retries[i]))
	}
}

func (t *Transition) outcomeEvent(outcome *step.EndedRun) jobtype.Event {
	event := jobtype.Event{
		Kind:    jobtype.EventEnded,
		Time:    t.At.Time(),
		Outcome: step.OutcomeOf(t.Spec, outcome, t.PodOf).Outcome,
		Handler: t.Spec.HandlerName(),
		Attempt: outcome.Run.Attempt,
		Token:   outcome.Run.Token,
	}
	event.Trigger = event.Outcome.Trigger
	if outcome.Kind == jobtype.SkippedMisfire || outcome.Kind == jobtype.SkippedOverlap {
		event.Kind = jobtype.EventSkipped
		return event
	}
	event.Err = attemptError(outcome.Err, outcome.Kind, cmp.Or(outcome.Error, outcome.Reason))
	if outcome.Start != 0 {
		event.Took = (outcome.End - outcome.Start).Duration()
	}
	return event
}

func (t *Transition) retryEvent(run *step.RetriedRun) jobtype.Event {
	event := jobtype.Event{
		Kind:    jobtype.EventRetry,
		Time:    t.At.Time(),
		Trigger: jobtype.Trigger{Job: t.Spec.ID, Fire: run.Fire.Time()},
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
func attemptError(returned error, kind jobtype.OutcomeKind, text string) error {
	switch {
	case returned != nil && kind == jobtype.TimedOut:
		return errors.Join(returned, errs.ErrTimeout) // the handler has usually returned context.Canceled
	case returned != nil, kind == jobtype.Succeeded:
		return returned
	case kind == jobtype.TimedOut:
		return errs.ErrTimeout
	case kind == jobtype.Cancelled:
		return errs.ErrCancelled
	}
	return errors.New(cmp.Or(text, kind.String()))
}
