package health

import (
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A MissingJob is a required job that has no success in the newest round of a join.
type MissingJob struct {
	ID     string
	State  string // why the success is missing; never contains the job's errors or output
	remedy Remedy // empty unless the job blocks the join

	active   bool // a run or a delivery is in progress
	failing  bool
	finished bool
	unknown  bool
}

// missingJob explains why the join has no success of the job with the given ID.
func (x *Judge) missingJob(join *core.JobStatus, id string) MissingJob {
	upstream, known := x.Required[id]
	broken := x.Required.BrokenLink(join.ID, id)
	switch {
	case !known:
		return MissingJob{ID: id, State: "outside your scope, or in another store", unknown: true}
	case upstream == nil:
		return MissingJob{ID: id, State: broken.State, remedy: broken.Remedy}
	case upstream.Problem != "":
		return MissingJob{ID: id, State: "unreadable on this machine", unknown: true}
	}

	m := MissingJob{ID: id, active: len(upstream.Pending) > 0 || len(upstream.Fills) > 0 && upstream.Paused == nil}
	failing := IsFailing(upstream)
	cycle := x.deadlock(join, id)
	switch {
	case !failing && upstream.Downstream != nil && upstream.Downstream.Runs[join.ID] > 0:
		m.State = "succeeded, but the success is still in its outbox"
		m.active = true
	case broken != nil:
		m.State = broken.State
		m.remedy = broken.Remedy
	case upstream.Paused != nil && !m.active:
		m.State = "paused"
		if until := upstream.Paused.Until; !until.IsZero() {
			m.State += " until " + explain.UTC(until)
		}
		m.remedy = ResumeJob(id)
	case upstream.Finished && !m.active:
		m.State = "finished, with no fire times left"
		m.remedy = Advise("give ", id, " a new schedule, run it manually, or remove it from requires")
		m.finished = true
	case cycle != nil:
		m.State = "in a cycle of joins: it requires " + strings.Join(cycle[1:], ", which requires ")
		m.remedy = Advise("remove ", id, " from requires, or link a job outside the cycle to ", join.ID, " ", withSuccessLink())
	case failing:
		m.State = "failing, " + x.nextChance(upstream)
		if len(join.Join.Succeeded) > 0 {
			m.remedy = fixError(errorOfRegularWork(upstream), rerunAdvice(upstream))
			m.failing = true
		}
	case m.active:
		m.State = x.nextChance(upstream)
	case upstream.Counts.Fires == 0:
		m.State = "not run yet, " + x.nextChance(upstream)
	default:
		m.State = "no new success, " + x.nextChance(upstream)
	}
	return m
}

// nextChance describes the run of an upstream job that can deliver the next success.
func (x *Judge) nextChance(upstream *core.JobStatus) string {
	retry := nextRetry(upstream)
	switch {
	case slices.ContainsFunc(upstream.Pending, func(r core.RunStatus) bool { return !explain.IsWaiting(&r) }):
		return "running"
	case retry.After(x.Now):
		return "the last attempt failed, retry at " + explain.UTC(retry)
	case !retry.IsZero():
		return "the last attempt failed, retry due since " + explain.UTC(retry)
	case len(upstream.Pending)+len(upstream.Fills) > 0:
		return "a run is waiting to start"
	case upstream.Join != nil:
		return "waits for its own upstream jobs"
	case upstream.Next.IsZero():
		return "starts only manually or after another job"
	case x.Now.Sub(upstream.Due(upstream.Next)) > core.OverdueAfter:
		return "overdue since " + explain.UTC(upstream.Next)
	}
	return "next fire time " + explain.UTC(upstream.Next)
}

// nextRetry returns the time of the job's earliest waiting retry, or the zero time if there is none.
func nextRetry(j *core.JobStatus) time.Time {
	var earliest time.Time
	for i := range j.Pending {
		r := &j.Pending[i]
		if explain.IsWaiting(r) && r.Attempt > 1 && !explain.IsSnoozed(r) {
			earliest = explain.Earliest(earliest, r.At)
		}
	}
	return earliest
}
