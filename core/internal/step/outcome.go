package step

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A Trigger identifies one fire time of a job.
type Trigger struct {
	Job  string
	Fire time.Time
}

// String returns the trigger in the format "job@2026-01-02T03:04:05Z".
func (t Trigger) String() string { return t.Job + "@" + t.Fire.UTC().Format(time.RFC3339Nano) }

// An Outcome records how a run ended or why a fire time was skipped.
type Outcome struct {
	Trigger
	Through  time.Time
	Count    int
	Kind     OutcomeKind
	Nominal  time.Time
	Attempt  int
	Token    uint64
	Cause    Cause
	Work     Work
	Pod      string
	Session  string
	Started  time.Time
	Ended    time.Time
	Reason   string
	Error    string
	Output   string
	Wrote    int64
	Params   jobdef.Values
	Attempts []Attempt

	// An unsuccessful outcome of a task names its queue and group, because its incident outlives the task.
	// A stored incident can lack them.
	Queue, Group string
}

// An Attempt describes one unsuccessful execution of a run.
type Attempt struct {
	Number  int
	Kind    OutcomeKind
	Snoozed bool
	Pod     string
	Session string
	Started time.Time
	Ended   time.Time
	Error   string
	Output  string
	Retry   time.Time
}

// NoPod is a pod name lookup that always returns "". The client fills in pod names later, with one
// read for the whole result.
func NoPod(string) string { return "" }

// SummaryOutcome converts a recent outcome to an [Outcome], without the details in the history.
func SummaryOutcome(spec *jobdef.Spec, r *RecentOutcome) Outcome {
	o := Outcome{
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
func AttemptsOf(run *Run, pod func(session string) string) []Attempt {
	var list []Attempt
	for i := range run.PastAttempts {
		list = append(list, run.PastAttempts[i].Describe(pod))
	}
	return list
}

// Describe converts t to an [Attempt]. The pod function is the same as for [AttemptsOf].
func (t *PastAttempt) Describe(pod func(session string) string) Attempt {
	return Attempt{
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
