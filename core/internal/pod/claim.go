package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/step"
)

// The plan decides what goes into each batch. This file carries out its actions, and tells it which
// jobs keep a worker.

// commitReady builds and sends batches until nothing is ready or enough batches are in flight.
func (pod *Pod) commitReady(now clock.Reading) {
	for pod.mayCommit() {
		b := pod.commits.spareBatches.take()
		b.created = now.Mono
		pod.fillBatch(b, now)
		if len(b.ops) == 0 {
			pod.commits.recycle(b)
			return
		}
		pod.sendBatch(b)
	}
}

func (pod *Pod) fillBatch(b *batch, now clock.Reading) {
	for progress := (plan.Batch{}); ; progress.Size = len(b.ops) {
		action, _ := pod.plan.Next(&progress)
		pod.plan.Take(&action)
		switch job := jobOf(action.Job); action.Kind {
		case plan.None:
			return
		case plan.Write:
			if job.change != nil {
				b.resend(job)
			} else {
				pod.add(b, job, pod.budgetFor(job), pod.plan.Lead(), now)
			}
		case plan.Claim:
			job.waitingSince = 0
			pod.add(b, job, action.Budget, action.Lead, now)
		case plan.ClaimTask:
			pod.addTask(b, pod.feed.NextLoaded(), now)
		case plan.PreemptTask:
			pod.feed.Preempt(pod.feed.NextLoaded())
		}
	}
}

// jobOf returns the job that another package has carried as an opaque value.
func jobOf(value any) *heldJob {
	job, _ := value.(*heldJob)
	return job
}

// budgetFor returns how many runs of a job the pod may claim while it writes the job's events.
func (pod *Pod) budgetFor(job *heldJob) int {
	if job.needsTurn() {
		return 0
	}
	return pod.plan.Budget(job.Spec, job.aheadOfOrder())
}

// workerNeededFrom returns when a claimed run needs its worker. A manual run needs one at once,
// although its fire time can be slightly ahead to keep the trigger unique.
func workerNeededFrom(run *step.Run, spec *jobdef.Spec) clock.Micros {
	if run.Manual() {
		return 0
	}
	return run.DueAt(spec)
}

// reserveDuringWrite keeps a worker for a job that is due from the given time, but cannot claim until
// the store has responded to its change (R39). A resent change keeps none.
func (pod *Pod) reserveDuringWrite(job *heldJob, from clock.Micros) {
	if job.inFlight && job.change != nil && job.change.reserves {
		timeout := pod.now.Store + clock.FromDuration(pod.opts.commitTimeout())
		pod.plan.Reserve(&job.entry, plan.Reservation{Reason: plan.ForWrite, From: from, Until: timeout})
	}
}

// refreshOverdue is called after a lost claim. If the pod was full, other pods have probably taken
// more of its overdue jobs, and each would keep a worker from the tasks until its claim fails.
func (pod *Pod) refreshOverdue(now clock.Reading) {
	if !pod.feed.Waiting() || now.Mono-pod.refreshedAt < pod.plan.Grace().Duration() {
		return
	}
	pod.refreshedAt = now.Mono
	var keys []string
	for job := range pod.plan.Overdue(finder.LargePage) {
		keys = append(keys, jobOf(job).Rec.Key)
	}
	pod.finder.Fetch(keys, nil)
}
