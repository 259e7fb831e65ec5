package explain

import (
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A missingJob is a required job that has no success in the newest round of a join.
type missingJob struct {
	id     string
	state  string // why the success is missing; never contains the job's errors or output
	remedy string // empty unless the job blocks the join

	next     time.Time // the next fire time, if any
	active   bool      // a run or a delivery is in progress
	finished bool
	unknown  bool
}

// missingJob explains why the join has no success of the job with the given ID.
func (x *Judge) missingJob(join *core.JobStatus, id string) missingJob {
	upstream, known := x.Required[id]
	broken := x.Required.BrokenLink(join.ID, id)
	switch {
	case !known:
		return missingJob{id: id, state: "outside your scope, or in another store", unknown: true}
	case upstream == nil:
		return missingJob{id: id, state: broken.State, remedy: broken.Remedy}
	case upstream.Problem != "":
		return missingJob{id: id, state: "unreadable on this machine", unknown: true}
	}

	m := missingJob{id: id, next: upstream.Next, active: len(upstream.Pending) > 0 || len(upstream.Fills) > 0 && upstream.Paused == nil}
	_, failing := x.Failure(upstream)
	cycle := x.deadlock(join, id)
	switch {
	case !failing && upstream.Downstream != nil && upstream.Downstream.Runs[join.ID] > 0:
		m.state = "succeeded, but the success is still in its outbox"
		m.active = true
	case broken != nil:
		m.state = broken.State
		m.remedy = broken.Remedy
	case upstream.Paused != nil && !m.active:
		m.state = "paused"
		if until := upstream.Paused.Until; !until.IsZero() {
			m.state += " until " + UTC(until)
		}
		m.remedy = "run belfry job resume " + ShellQuote(id)
	case upstream.Finished && !m.active:
		m.state = "finished, with no fire times left"
		m.remedy = "give " + id + " a new schedule, run it manually, or remove it from requires"
		m.finished = true
	case cycle != nil:
		m.state = "in a cycle of joins: it requires " + strings.Join(cycle[1:], ", which requires ")
		m.remedy = "remove " + id + " from requires, or link a job outside the cycle to " + join.ID + " with --on-success"
	case failing:
		m.state = "failing, " + x.nextChance(upstream)
		if len(join.Join.Succeeded) > 0 {
			m.remedy = "see the error with belfry why " + ShellQuote(id)
		}
	case m.active:
		m.state = x.nextChance(upstream)
	case upstream.Counts.Fires == 0:
		m.state = "not run yet, " + x.nextChance(upstream)
	default:
		m.state = "no new success, " + x.nextChance(upstream)
	}
	return m
}

// nextChance describes the run of an upstream job that can deliver the next success.
func (x *Judge) nextChance(upstream *core.JobStatus) string {
	retry := nextRetry(upstream)
	switch {
	case slices.ContainsFunc(upstream.Pending, func(r core.RunStatus) bool { return !IsWaiting(&r) }):
		return "running"
	case retry.After(x.Now):
		return "the last attempt failed, retry at " + UTC(retry)
	case !retry.IsZero():
		return "the last attempt failed, retry due since " + UTC(retry)
	case len(upstream.Pending)+len(upstream.Fills) > 0:
		return "a run is waiting to start"
	case upstream.Join != nil:
		return "waits for its own upstream jobs"
	case upstream.Next.IsZero():
		return "starts only manually or after another job"
	case x.Now.Sub(upstream.Due(upstream.Next)) > overdueAfter:
		return "overdue since " + UTC(upstream.Next)
	}
	return "next fire time " + UTC(upstream.Next)
}

// nextRetry returns the time of the job's earliest waiting retry, or the zero time if there is none.
func nextRetry(j *core.JobStatus) time.Time {
	var earliest time.Time
	for i := range j.Pending {
		r := &j.Pending[i]
		if IsWaiting(r) && r.Attempt > 1 && !snoozed(r) && (earliest.IsZero() || r.At.Before(earliest)) {
			earliest = r.At
		}
	}
	return earliest
}
