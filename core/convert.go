package core

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/pod"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/step"
)

// The public types are declared in this package, so that their documentation is in one place. The
// packages under internal cannot import them, and have counterparts without user documentation. A
// counterpart with identical fields needs only a Go conversion, and this file converts the others,
// except for Job, whose conversions are beside its fields. The tests in convert_test.go fail if a
// field or a constant is missing on either side.

func publicParam(p jobdef.Param) Param {
	p.Choices = slices.Clone(p.Choices) // an edit must not change the definition that it is compared with
	return Param(p)
}

func (m Misfire) internal() jobdef.Misfire {
	return jobdef.Misfire{Mode: jobdef.MisfireMode(m.Mode), After: m.After, Until: m.Until, Limit: m.Limit}
}

func publicMisfire(m jobdef.Misfire) Misfire {
	return Misfire{Mode: MisfireMode(m.Mode), After: m.After, Until: m.Until, Limit: m.Limit}
}

func publicOutcome(o step.Outcome) Outcome {
	return Outcome{
		Trigger:  Trigger(o.Trigger),
		Through:  o.Through,
		Count:    o.Count,
		Kind:     OutcomeKind(o.Kind),
		Nominal:  o.Nominal,
		Attempt:  o.Attempt,
		Token:    o.Token,
		Cause:    Cause(o.Cause),
		Work:     Work(o.Work),
		Pod:      o.Pod,
		Session:  o.Session,
		Started:  o.Started,
		Ended:    o.Ended,
		Reason:   o.Reason,
		Error:    o.Error,
		Output:   o.Output,
		Wrote:    o.Wrote,
		Params:   ParamValues{o.Params},
		Attempts: attemptList(convertAll(o.Attempts, publicAttempt)),
	}
}

func publicAttempt(a step.Attempt) Attempt {
	return Attempt{
		Number:  a.Number,
		Kind:    OutcomeKind(a.Kind),
		Snoozed: a.Snoozed,
		Pod:     a.Pod,
		Session: a.Session,
		Started: a.Started,
		Ended:   a.Ended,
		Error:   a.Error,
		Output:  a.Output,
		Retry:   a.Retry,
	}
}

func publicEvent(e *report.Event) Event {
	return Event{
		Kind:    EventKind(e.Kind),
		Time:    e.Time,
		Session: e.Session,
		Trigger: Trigger(e.Trigger),
		Handler: e.Handler,
		Attempt: e.Attempt,
		Token:   e.Token,
		Outcome: publicOutcome(e.Outcome),
		Late:    e.Late,
		Took:    e.Took,
		Retry:   e.Retry,
		Tried:   publicAttempt(e.Tried),
		Err:     e.Err,
		Waited:  e.Waited,
	}
}

func (p Progress) internal() *step.Progress {
	skips := convertAll(p.Skips, func(s Skip) step.Skip { return step.Skip(s) })
	return &step.Progress{Runs: p.Runs, Fired: p.Fired, Due: p.Due, Skips: skips, IntervalStart: p.IntervalStart, Ticket: p.Ticket, Timed: p.Timed}
}

func publicProgress(p step.Progress) Progress {
	skips := convertAll(p.Skips, func(s step.Skip) Skip { return Skip(s) })
	return Progress{Runs: p.Runs, Fired: p.Fired, Due: p.Due, Skips: skips, IntervalStart: p.IntervalStart, Ticket: p.Ticket, Timed: p.Timed}
}

func publicMaintenance(m records.Maintenance, access Access) Maintenance {
	return Maintenance{
		Holds:     convertAll(m.Holds, func(h records.Hold) Hold { return Hold(h) }),
		Cordons:   convertAll(m.Cordons, func(c records.Cordon) Cordon { return Cordon(c) }),
		Overrides: visibleOverrides(m.Overrides, access),
	}
}

func (o *Options) internal() *pod.Options {
	return &pod.Options{
		Name:        o.Name,
		Version:     o.Version,
		Concurrency: o.Concurrency,
		Queues:      o.Queues,
		SessionTTL:  o.SessionTTL,
		Drain:       o.Drain,
		Labels:      o.Labels,
		Logger:      o.Logger,
		Adopt:       o.Adopt,

		ReservedWorkers: o.ReservedWorkers,
		QueueWeights:    o.QueueWeights,
		QueueLimits:     o.QueueLimits,
	}
}

// convertAll converts each item of a list. A nil list stays nil, because JSON tells it from an empty one.
func convertAll[From, To any](list []From, convert func(From) To) []To {
	if list == nil {
		return nil
	}
	converted := make([]To, len(list))
	for i, item := range list {
		converted[i] = convert(item)
	}
	return converted
}
