package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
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

	Period time.Duration `json:"-"` // interval between the next two fire times, or after completion; 0 if there is none
}

// overdueAfter is how long a trigger may stay unclaimed before its job counts as overdue. It allows
// for a slow store and for recovery from a recent fault.
const overdueAfter = 5 * time.Second

// LongWait is how long a trigger must stay unclaimed before that matters more than the job's
// failures. Shorter waits are normal while long tasks occupy the workers.
const LongWait = time.Minute

// A Judge evaluates the health of jobs against the current time and the list of pods.
type Judge struct {
	Now  time.Time
	Pods []core.Pod

	// Text looks up the error message of an outcome, because job listings omit it. Text may be nil.
	Text func(*core.Outcome) string

	// Required holds the upstream jobs that joins wait for. If it is nil, their states are unknown.
	Required RequiredJobs

	// Starters holds the jobs that can start a join directly. If it is nil, no cycle of joins is reported.
	Starters JoinStarters
}

// Health returns the health of j.
func (x *Judge) Health(j *core.JobStatus) Health {
	l := Health{State: StateWaiting, Usually: explain.Usually(j.Recent)}
	if j.Problem != "" {
		l.State, l.Problem, l.Remedy = StateUnreadable, j.Problem, "fix the problem on this machine, or replace or delete the job"
		return l
	}
	if s := j.Schedule.For(j.ID); s.Err() == nil {
		l.Period = s.CompletionInterval()
		if first := s.Next(x.Now); !first.IsZero() {
			l.Period = max(0, s.Next(first).Sub(first))
		}
	}
	failure := l
	failing := x.failed(j, &failure)
	if x.stalled(j, &l) && (!failing || !x.OnlyLate(j, &l)) {
		return l
	}
	if failing {
		return failure
	}
	x.activity(j, &l)
	if explain.BlockedByDownstream(j) && l.State != StateStuck {
		l.Problem, l.Remedy, l.Since = "the job is waiting "+explain.Backpressure(j), BacklogRemedy, j.Downstream.Since
	}
	x.applyJoin(j, &l)
	if held := Held(x.Pods, &j.Job, x.Now).String(); held != "" && x.waitsToStart(j) {
		l.State = StateHeld
		l.Problem, l.Remedy, _ = strings.Cut(held, "; ")
	}
	return l
}

// Stall returns the health that j has because it is unreadable, unserved or overdue, even if it is
// also failing. It returns false if j is none of these.
func (x *Judge) Stall(j *core.JobStatus) (l Health, stalled bool) {
	if j.Problem != "" {
		return x.Health(j), true
	}
	stalled = x.stalled(j, &l) && l.State != StatePaused
	return l, stalled
}

// Failure returns the health that j has because of its failures, even if it is also unserved or
// overdue. It returns false if j is not failing, or is paused or unreadable.
func (x *Judge) Failure(j *core.JobStatus) (l Health, failing bool) {
	failing = j.Problem == "" && j.Paused == nil && x.failed(j, &l)
	return l, failing
}

// OnlyLate reports whether a job with the given health is overdue but keeps running: it has waited
// for less than [LongWait], and its history, if it has one, shows a run that ended within that time.
func (x *Judge) OnlyLate(j *core.JobStatus, l *Health) bool {
	ranLately := func(o core.Outcome) bool { return !o.Started.IsZero() && x.Now.Sub(o.Ended) < LongWait }
	return l.State == StateOverdue && x.Now.Sub(l.Since) < LongWait && (len(j.Recent) == 0 || slices.ContainsFunc(j.Recent, ranLately))
}

// waitsToStart reports whether the job has due work and no run in progress.
func (x *Judge) waitsToStart(j *core.JobStatus) bool {
	if slices.ContainsFunc(j.Pending, func(r core.RunStatus) bool { return !explain.IsWaiting(&r) }) {
		return false
	}
	return len(j.Pending) > 0 || !j.Next.IsZero() && x.Now.After(j.Due(j.Next))
}

// stalled reports whether the job is unserved, paused or overdue. If so, it stores the state and
// the cause in l.
func (x *Judge) stalled(j *core.JobStatus, l *Health) bool {
	missing := ""
	if !j.Next.IsZero() || len(j.Pending) > 0 {
		missing = UnservedJob(x.Pods, &j.Job, x.Now).String()
	}
	overdue := !j.Next.IsZero() && x.Now.Sub(j.Due(j.Next)) > overdueAfter
	switch {
	case missing != "":
		l.State = StateUnserved
		l.Problem, l.Remedy, _ = strings.Cut(missing, "; ")
	case j.Paused != nil:
		l.State, l.Problem, l.Since = StatePaused, j.Paused.Reason, j.Paused.Since
	case Held(x.Pods, &j.Job, x.Now).Exists():
		return false
	case overdue && j.AwaitsMigration:
		l.State, l.Since = StateOverdue, j.Due(j.Next)
		l.Problem, l.Remedy, _ = strings.Cut("the job is waiting "+explain.MigrationWait, "; ")
	case overdue && explain.BlockedByDownstream(j):
		l.State, l.Problem, l.Remedy, l.Since = StateOverdue, "the job is waiting "+explain.Backpressure(j), BacklogRemedy, j.Due(j.Next)
	case overdue && len(j.Pending) == 0:
		l.State, l.Problem, l.Since = StateOverdue, "a suitable pod is running, but no pod has claimed the trigger", j.Due(j.Next)
	default:
		return false
	}
	return true
}

// failed reports whether the job has failed since its last success. If so, it stores the number of
// failures and the latest cause in l.
func (x *Judge) failed(j *core.JobStatus, l *Health) bool {
	streak := explain.Streak(j)
	if streak.Times == 0 && j.PodFailure == nil {
		return false
	}
	l.State = StateFailing
	l.Times = streak.Times
	l.Since = streak.Since
	l.AtLeast = streak.AtLeast
	l.Problem = x.latestCause(j)
	return true
}

// latestCause describes the latest failure of a failing job.
func (x *Judge) latestCause(j *core.JobStatus) string {
	if j.PodFailure != nil {
		o := explain.LastFailure(j)
		return explain.OnPod(o, cmp.Or(x.textOf(o), explain.CauseOf(o)))
	}
	for i := range j.Recent {
		o := &j.Recent[i]
		if explain.Bad(o.Kind) {
			return cmp.Or(explain.CauseOf(o), x.textOf(o), "the run "+explain.OutcomePhrase(o.Kind))
		}
	}
	return "the latest failed run is no longer in the job's history"
}

func (x *Judge) textOf(o *core.Outcome) string {
	if x.Text == nil {
		return ""
	}
	return x.Text(o)
}

// activity sets the state of a job that is neither stalled nor failing: stuck, retrying, skipping,
// running or finished.
func (x *Judge) activity(j *core.JobStatus, l *Health) {
	for i := range j.Pending {
		r := &j.Pending[i]
		if p := PodOf(x.Pods, r.Session); p != nil && x.Now.Sub(p.Beat) > Silence {
			l.State, l.Since, l.Problem = StateStuck, r.Claimed, "the job is running on "+p.Name+", which has stopped sending heartbeats"
			l.Remedy = "wait for that pod's session to expire; the job's recover policy then applies"
			return
		}
	}
	skipped, all := 0, 0
	for i := range j.Recent {
		all += j.Recent[i].Count
		if j.Recent[i].Kind == core.SkippedOverlap && !explain.IsManual(&j.Job, j.Recent[i].Fire) { // ignore skips that break a dependency cycle
			skipped += j.Recent[i].Count
		}
	}
	switch {
	case slices.ContainsFunc(j.Pending, func(r core.RunStatus) bool { return r.Attempt > 1 && !explain.IsSnoozed(&r) }):
		l.State, l.Problem = StateRetrying, "the last attempt failed"
	case skipped > 0 && len(j.Recent) > 1:
		l.State, l.Remedy = StateSkipping, "schedule the job less often, or allow its runs to overlap"
		l.Problem = fmt.Sprintf("%d of the last %d fire times were skipped because the previous run had not finished", skipped, all)
	case slices.ContainsFunc(j.Pending, func(r core.RunStatus) bool { return countsAsRunning(j, &r) }):
		l.State = StateRunning
	case j.Finished && len(j.Pending) == 0:
		l.State = StateFinished
	}
}

// countsAsRunning reports whether an active run makes its job's state "running". A job's queued run
// does, but a task that waits for its group has not started any work.
func countsAsRunning(j *core.JobStatus, r *core.RunStatus) bool {
	return !explain.IsWaiting(r) || !explain.IsSnoozed(r) && !j.IsTask()
}

// BacklogRemedy is the advice shown for a job that is blocked by a backlog in its downstream jobs.
const BacklogRemedy = "wait for the downstream jobs to catch up, or check them with belfry why"
