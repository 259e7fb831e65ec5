package notify

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// These are the kinds of [Notice]. [Notice.ProblemKind] is more specific.
const (
	Failing    = health.StateFailing    // the latest run has failed, or the attempts of a run or of some tasks keep failing
	Unserved   = health.StateUnserved   // no pod can run the job
	Overdue    = health.StateOverdue    // the job is due, but unclaimed or blocked by downstream jobs
	Unreadable = health.StateUnreadable // this pod cannot read the job's definition
	Blocked    = health.StateBlocked    // a join waits for an upstream job that needs attention
	Stuck      = health.StateStuck      // a run does not end, and blocks its job
	Silent     = "silent"               // the job has not succeeded within the duration in its success-within label
	Degraded   = "degraded"             // any other problem, such as one of a pod or the store
	Recovered  = "recovered"            // the job's earlier problems are resolved
)

// These delays keep ordinary operations from causing notices.
const (
	gracePeriod       = time.Minute     // a restart of a pod
	memberGracePeriod = 2 * time.Minute // a rolling restart of the store
	joinGracePeriod   = 5 * time.Minute // creating and linking the jobs of a join
)

// isSelected reports whether a problem causes a notice.
func isSelected(p *health.Problem) bool {
	return p.IsSevere() || slices.Contains([]health.Kind{health.JobFailing, health.StoreSpace, health.StoreMembers}, p.Kind)
}

// noticeKind returns the value of [Notice.Kind] for a problem.
func noticeKind(kind health.Kind) string {
	switch kind { //nolint:exhaustive // the remaining kinds share one value
	case health.JobFailing, health.TasksFailing, health.TaskCrashes:
		return Failing
	case health.JobUnserved, health.TasksUnserved:
		return Unserved
	case health.JobOverdue, health.JobBackpressure, health.TasksStalled, health.TasksLate, health.TasksGrowing:
		return Overdue
	case health.JobUnreadable, health.TasksUnreadable:
		return Unreadable
	case health.JobBlocked:
		return Blocked
	case health.JobHung:
		return Stuck
	case health.JobSilent:
		return Silent
	}
	return Degraded
}

// delayOf returns how long a problem must last before it is reported.
func delayOf(p *health.Problem) time.Duration {
	switch {
	case p.Kind == health.JobBlocked:
		return joinGracePeriod
	case p.Kind == health.StoreMembers:
		return memberGracePeriod
	case p.CausedBy == "" && slices.Contains([]health.Kind{health.JobFailing, health.JobSilent, health.JobHung, health.TaskCrashes}, p.Kind):
		return 0
	}
	return gracePeriod
}

// A condition is a problem of one job, as the notifier tracks it.
type condition struct {
	health.Problem

	kind string    // of the notice
	last time.Time // time of the latest failure
	mild bool      // the job is late, but not late enough for a notice
}

// consequenceMark ends the key of a condition that another problem explains. If the condition outlasts
// that problem, its key changes and so it is reported by itself.
const consequenceMark = "*"

// key returns the condition's key in an [alertState].
func (t *condition) key() string {
	if t.CausedBy != "" {
		return t.kind + consequenceMark
	}
	return t.kind
}

// conditionsOf returns the selected problems of a job.
func (x *snapshot) conditionsOf(j *core.JobStatus) (found []condition) {
	problems := x.JobProblems(j)
	for i := range problems {
		p := &problems[i]
		t := condition{Problem: *p, kind: noticeKind(p.Kind), mild: !isSelected(p)}
		if o := cmp.Or(p.Attempt, explain.LastFailure(j)); o != nil {
			t.last = o.Ended
		}
		if !t.mild || p.Kind == health.JobOverdue {
			found = append(found, t)
		}
	}
	return found
}
