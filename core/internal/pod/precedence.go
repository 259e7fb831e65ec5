package pod

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A job cannot claim while a write of its record is in flight (R11). If the job is due during that
// time, it keeps one free worker from the tasks, because a long task would otherwise take the
// worker that the job is about to claim (R39).

// workersForTasks returns the number of free workers that no due job needs.
func (pod *Pod) workersForTasks(now clock.Reading) int {
	if pod.claims.hasDue(now.Store) || pod.claims.ahead.hasDue(now.Store) {
		return 0
	}
	keptForJobs := len(pod.groups.asking) + len(pod.claims.overlapping) + pod.claims.writing.countDue(now.Store)
	return pod.freeWorkers(now) - keptForJobs
}

// beginWrite adds a job with a new change to claimPlanner.writing, at the time from which it needs
// a worker. The job leaves that queue with the store's first response, so that resends to an
// unavailable shard do not block the tasks of other shards.
func (pod *Pod) beginWrite(job *heldJob, env *step.Env) {
	effects := &job.change.effects
	runsHere := env.CanRun && job.spec.NeedsWorker() && !job.change.handoff
	if !runsHere || job.spec.WaitsInLane() || effects.Queue != "" {
		return
	}
	due := cmp.Or(effects.Due, never)
	for i := range effects.Start {
		if run := &effects.Start[i]; claimedEarly(run, job.spec, env.Now) { // freeWorkers counts its worker as free
			due = min(due, run.DueAt(job.spec))
		}
	}
	pod.claims.writing.push(job, due)
}

// updateWriting keeps a worker for the rest of a job's write if an event or a group slot has arrived
// during that write, because either can let the job's next step claim a run.
func (pod *Pod) updateWriting(job *heldJob, now clock.Reading) {
	if job.queue != &pod.claims.writing {
		return
	}
	if len(job.events) > job.change.events || job.hasReservedSlot() {
		pod.claims.writing.push(job, now.Store)
	}
}

// queuedRunDue returns when the first waiting run or backfill of a job can start once the job's
// active runs have ended. The result is not earlier than now, and is never if nothing waits.
func queuedRunDue(state *step.State, now clock.Micros) clock.Micros {
	if state.ReadyBackfill() >= 0 {
		return now
	}
	due := never
	for i := range state.Runs {
		if run := &state.Runs[i]; run.Claim == "" {
			due = min(due, max(run.Due, now))
		}
	}
	return due
}
