package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A StoredOutcome is an outcome as a record's history holds it.
type StoredOutcome struct {
	jobtype.Outcome

	// An unsuccessful outcome of a task names its queue and group, because its incident outlives the task.
	// A stored incident can lack them.
	Queue, Group string
}

// NoPod is a pod name lookup that always returns "". The client fills in pod names later, with one
// read for the whole result.
func NoPod(string) string { return "" }

// SummaryOutcome converts a recent outcome to a [jobtype.Outcome], without the details in the history.
func SummaryOutcome(spec *jobdef.Spec, r *RecentOutcome) jobtype.Outcome {
	o := jobtype.Outcome{
		Job: spec.ID, Fire: r.Fire.Time(),
		Through: r.Through.Time(),
		Count:   max(r.Count, 1),
		Kind:    r.Kind,
		Work:    r.Work,
		Attempt: r.Attempt,
		Session: r.Session,
		Started: r.Start.Time(),
		Ended:   r.End.Time(),
	}
	if spec.EveryPod != "" {
		o.Nominal = (r.Fire - r.Fire%clock.Millisecond).Time()
	}
	return o
}

// AttemptsOf converts the past attempts of run to Attempts. The pod function returns the pod
// name for a session, or "" if the name is unknown.
func AttemptsOf(run *Run, pod func(session string) string) []jobtype.Attempt {
	var list []jobtype.Attempt
	for i := range run.PastAttempts {
		list = append(list, run.PastAttempts[i].Describe(pod))
	}
	return list
}

// Describe converts t to a [jobtype.Attempt]. The pod function is the same as for [AttemptsOf].
func (t *PastAttempt) Describe(pod func(session string) string) jobtype.Attempt {
	return jobtype.Attempt{
		Number:  t.Attempt,
		Kind:    t.Kind,
		Snoozed: t.Kind == Snoozed,
		Pod:     pod(t.Session),
		Session: t.Session,
		Started: t.Start.Time(),
		Ended:   t.End.Time(),
		Error:   t.Error,
		Output:  t.Output,
		Retry:   t.Next.Time(),
	}
}
