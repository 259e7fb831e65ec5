package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/plan"
)

// handleRecord processes a record that was read by a prefetch, by a sweep or after a change
// notification.
func (pod *Pod) handleRecord(read *finder.Job, now clock.Reading) {
	job := pod.jobs[read.Rec.Key]
	if job == nil {
		pod.holdNewJob(read, now)
		return
	}

	switch {
	case job.awaitsStore():
		job.handedBack = job.handedBack || read.Rec.Version > job.Rec.Version
		return
	case read.Rec.Version == 0:
		// The read may be stale, so only a write can confirm the deletion. A job without runs is claimed as usual.
		for _, held := range job.runs {
			if held.needsRenewal() {
				job.queueClaimRenewal(held)
				pod.plan.SetTimer(&job.entry, now.Store)
			}
		}
		return
	case read.Rec.Version < job.Rec.Version:
		return
	case read.Rec.Version == job.Rec.Version && job.Rec.Queue == keyspace.WaitingQueue && (job.turn != nil || job.Spec.Rev == read.Spec.Rev):
		return // the job keeps its turn, or its place among the chores
	}

	newer := read.Rec.Version > job.Rec.Version
	if newer || job.Spec.Rev != read.Spec.Rev {
		job.Job = read
		pod.reconcileRuns(job, now)
	}
	job.lost = job.Spec.Group != "" && pod.holder.heldElsewhere(job.Job, now.Store)
	if job.slot != nil && (job.lost || job.slot.Group != job.Spec.Group) {
		pod.releaseSlot(job)
		pod.requeue(job, now)
	}
	mayHaveNewRun := newer && len(job.runs) > 0 // a run that was just assigned must be accepted in time
	if job.Due < job.entry.Time() || mayHaveNewRun {
		pod.requeue(job, now)
	}
}

// holdNewJob starts to hold a job that the pod has just read, if the job has work for this pod. Otherwise
// the next-ranked pod takes it.
func (pod *Pod) holdNewJob(read *finder.Job, now clock.Reading) {
	if read.Rec.Version == 0 || read.Due == 0 {
		return
	}
	if read.Rec.Queue == keyspace.WaitingQueue {
		if o := read.Observation(now.Store); o.InLane {
			pod.feed.Observe(&o)
		} else { // its retention or deadline has ended, or it is in the wrong line
			pod.plan.Wait(&pod.jobs.hold(read).entry, read.Spec, plan.Nothing, now.Store)
		}
		return
	}

	assigned := pod.everyPod.hasAssignedRun(read) // the pod then holds the job for that run, not for its entry
	switch {
	case assigned:
	case pod.holder.heldElsewhere(read, now.Store):
		return
	case !read.IsChore() && !pod.filter.CanRun(read.Spec) && !read.State.HasOutbox(): // an outbox needs no handler
		pod.reportUnserved(read.Spec.HandlerName(), read.Rec.Key, read.State.Cursor)
		return
	}
	job := pod.jobs.hold(read)
	job.lost = assigned
	pod.startAssignedRuns(job, now)
	pod.requeue(job, now)
}
