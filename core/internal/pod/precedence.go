package pod

import (
	"cmp"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A job cannot claim while a write of its record is in flight (R11). If the job is due during that
// time, it keeps one free worker from the tasks, because a long task would otherwise take the
// worker that the job is about to claim (R39).

// burstAfter is how long due jobs must have taken every free worker before they count as a burst.
const burstAfter = 250 * time.Millisecond

// checkBurst ends a burst of jobs when none is due. A pod with one worker cannot share it, so the
// jobs start over after each task.
func (pod *Pod) checkBurst(now clock.Reading) {
	taskHasOnlyWorker := pod.opts.Concurrency == 1 && pod.lanes.Count(dispatch.Running) > 0
	if pod.claims.firstDue(now.Store) == nil || taskHasOnlyWorker {
		pod.claims.burstSince = 0
	}
}

// inBurst reports whether the due jobs share the workers with tasks of a higher priority (R39).
func (p *claimPlanner) inBurst(now time.Duration) bool {
	return p.burstSince != 0 && now-p.burstSince >= burstAfter
}

// workersForTasks returns the number of free workers that tasks may reserve, and the priority that
// those tasks must exceed.
func (pod *Pod) workersForTasks(now clock.Reading) (free, above int) {
	switch job := pod.claims.firstDue(now.Store); {
	case job == nil:
		keptForJobs := len(pod.groups.asking) + len(pod.claims.overlapping) + len(pod.claims.listing) + pod.claims.writing.countDue(now.Store)
		return pod.freeWorkers(now) - keptForJobs, lane.AnyPriority
	case pod.claims.inBurst(now.Mono):
		share := max(1, pod.opts.Concurrency/2) - pod.lanes.Workers() + pod.lanes.Reserved()
		return min(pod.freeWorkers(now), share), job.spec.Priority
	}
	return 0, lane.AnyPriority
}

// hasWorkerFor reports whether the worker that a task has reserved is still free.
func (pod *Pod) hasWorkerFor(t *dispatch.Task, now clock.Reading) bool {
	free, above := pod.workersForTasks(now)
	return free > 0 && t.Lane().Priority > above
}

// workersForJobs returns the number of free workers that the queued jobs may take.
func (pod *Pod) workersForJobs(now clock.Reading) int {
	return pod.freeWorkers(now) - pod.keptWorkers(now)
}

// keptWorkers returns the number of free workers that wait for a group slot or, in a burst, for a task.
func (pod *Pod) keptWorkers(now clock.Reading) int {
	return pod.workersKeptForSlots() + pod.workersLentToTasks(now)
}

// workersLentToTasks returns the number of free workers that due jobs must not take.
func (pod *Pod) workersLentToTasks(now clock.Reading) int {
	if pod.claims.inBurst(now.Mono) {
		return pod.lanes.Reserved()
	}
	return 0
}

// refreshOverdue is called after a lost claim. If the pod was full, other pods have probably taken
// more of its overdue jobs, and each would keep a worker from the tasks until its claim fails.
func (pod *Pod) refreshOverdue(now clock.Reading) {
	claims := &pod.claims
	if !pod.lanes.waiting() || now.Mono-claims.refreshedAt < claims.grace().Duration() {
		return
	}
	claims.refreshedAt = now.Mono
	for _, queue := range append([]jobQueue{claims.ahead}, claims.atDue...) {
		var keys []string
		for _, item := range queue.heap[:min(len(queue.heap), prefetchPageSize)] {
			if item.when < now.Store-minGrace {
				keys = append(keys, item.job.rec.Key)
			}
		}
		if len(keys) > 0 {
			pod.fetch(keys)
		}
	}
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
	due := cmp.Or(effects.Due, clock.Never)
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
	due := clock.Never
	for i := range state.Runs {
		if run := &state.Runs[i]; run.Claim == "" {
			due = min(due, max(run.Due, now))
		}
	}
	return due
}
