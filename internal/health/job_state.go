package health

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// These are the health states of a job, from most to least severe.
const (
	StateUnreadable = "unreadable"
	StateUnserved   = "unserved"
	StateOverdue    = "overdue"
	StateFailing    = "failing"
	StateBlocked    = "blocked" // a join waits for an upstream job that needs attention
	StateStuck      = "stuck"
	StateRetrying   = "retrying"
	StateSkipping   = "skipping"
	StateRunning    = "running"
	StatePaused     = "paused"
	StateHeld       = "held"
	StateFinished   = "finished"
	StateWaiting    = "waiting"
)

// JobStates returns all health states, from most to least severe.
func JobStates() []string {
	return []string{
		StateUnreadable, StateUnserved, StateOverdue, StateFailing, StateBlocked, StateStuck, StateRetrying, StateSkipping, StateRunning,
		StatePaused, StateHeld, StateFinished, StateWaiting,
	}
}

// A Health summarizes a job's current condition.
type Health struct {
	State   string    `json:"state"` // one of [JobStates]
	Problem string    `json:"problem,omitempty"`
	Remedy  string    `json:"remedy,omitempty"`
	Since   time.Time `json:"since,omitzero"`
	Times   int       `json:"times,omitempty"`      // number of consecutive failures
	AtLeast bool      `json:"at_least,omitzero"`    // there may have been more failures than Times, and before Since
	Usually int64     `json:"usually_ms,omitempty"` // median duration of successful runs, in milliseconds

	RemedyParts []RemedyPart `json:"remedy_parts,omitempty"` // see [Remedy.Parts]

	Period time.Duration `json:"-"` // interval between the next two fire times, or after completion; 0 if there is none
}

// Health returns the state that job lists show for j. It is that of the job's most urgent problem, or
// else of its activity.
func (x *Judge) Health(j *core.JobStatus) Health {
	l := Health{State: StateWaiting, Usually: explain.Usually(j.Recent)}
	if j.Problem != "" {
		return l.showing(StateUnreadable, unreadable(j))
	}
	l.Period = x.period(j)

	delay, failure := x.delay(j), x.failure(j)
	switch hung := x.hungRun(j); {
	case delay != nil && delay.Kind == JobUnserved:
		return l.showing(StateUnserved, delay)
	case j.Paused != nil:
		return l.showing(StatePaused, &Problem{Cause: j.Paused.Reason, Since: j.Paused.Since})
	case j.AwaitsMigration && x.isOverdue(j):
		return l.showing(StateOverdue, &Problem{Cause: "the job is waiting " + explain.MigrationWait, Since: j.Due(j.Next)})
	case delay != nil && (delay.IsSevere() || delay.Kind == JobOverdue && failure == nil):
		return l.showing(StateOverdue, delay)
	case failure != nil:
		return l.showing(StateFailing, failure)
	case hung != nil && hung.IsSevere():
		return l.showing(StateStuck, hung)
	}

	x.activity(j, &l)
	if delay != nil && l.State != StateStuck {
		l = l.showing(l.State, delay)
	}
	x.applyJoin(j, &l)
	if held := Held(x.Pods, &j.Job, x.Now); held.Exists() && x.waitsToStart(j) {
		l.State = StateHeld
		l.Problem = held.Cause
		l.setRemedy(held.Remedy)
	}
	return l
}

// showing returns a copy of l with a state, and with the details of the problem behind that state.
func (l *Health) showing(state string, p *Problem) Health {
	return Health{
		State: state, Problem: p.Cause, Since: p.Since, Times: p.Times, AtLeast: p.AtLeast,
		Remedy: p.Remedy.String(), RemedyParts: p.Remedy.Parts(), Usually: l.Usually, Period: l.Period,
	}
}

func (l *Health) setRemedy(r Remedy) { l.Remedy, l.RemedyParts = r.String(), r.Parts() }

// period returns the value of [Health.Period].
func (x *Judge) period(j *core.JobStatus) time.Duration {
	s := j.Schedule.For(j.ID)
	if s.Err() != nil {
		return 0
	}
	if first := s.Next(x.Now); !first.IsZero() {
		return max(0, s.Next(first).Sub(first))
	}
	return s.CompletionInterval()
}

// waitsToStart reports whether the job has due work and no run in progress.
func (x *Judge) waitsToStart(j *core.JobStatus) bool {
	if slices.ContainsFunc(j.Pending, func(r core.RunStatus) bool { return !explain.IsWaiting(&r) }) {
		return false
	}
	return len(j.Pending) > 0 || !j.Next.IsZero() && x.Now.After(j.Due(j.Next))
}

// activity sets the state of a job that is neither stalled nor failing: stuck, retrying, skipping,
// running or finished.
func (x *Judge) activity(j *core.JobStatus, l *Health) {
	for i := range j.Pending {
		r := &j.Pending[i]
		if x.IsOrphaned(r) {
			l.State = StateStuck
			l.Since = r.Claimed
			l.Problem = "the job is running on " + r.Pod + ", which has stopped sending heartbeats"
			l.setRemedy(Advise("wait for that pod's session to expire; the job's recover policy then applies"))
			return
		}
	}
	skips := skipping(j)
	switch {
	case slices.ContainsFunc(j.Pending, func(r core.RunStatus) bool { return r.Attempt > 1 && !explain.IsSnoozed(&r) }):
		l.State, l.Problem = StateRetrying, "the last attempt failed"
	case skips != nil:
		*l = l.showing(StateSkipping, skips)
	case slices.ContainsFunc(j.Pending, func(r core.RunStatus) bool { return countsAsRunning(j, &r) }):
		l.State = StateRunning
	case j.Finished:
		l.State = StateFinished
	}
}

// countsAsRunning reports whether an active run makes its job's state "running". A job's queued run
// does, but a task that waits for its group has not started any work.
func countsAsRunning(j *core.JobStatus, r *core.RunStatus) bool {
	return !explain.IsWaiting(r) || !explain.IsSnoozed(r) && !j.IsTask()
}
