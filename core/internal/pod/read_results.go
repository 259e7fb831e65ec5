package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/plan"
)

// handleRecord processes a record that was read by a prefetch, by a sweep or after a change
// notification.
func (pod *Pod) handleRecord(read *heldJob, now clock.Reading) {
	job := pod.jobs.byKey[read.rec.Key]
	if job == nil {
		pod.holdNewJob(read, now)
		return
	}

	switch {
	case job.awaitsStore():
		job.handedBack = job.handedBack || read.rec.Version > job.rec.Version
		return
	case read.rec.Version == 0:
		pod.handleMissing(job, now)
		return
	case read.rec.Version < job.rec.Version:
		return
	case read.rec.Version == job.rec.Version && job.rec.Queue == keyspace.WaitingQueue && (job.turn != nil || job.spec.Rev == read.spec.Rev):
		return // the job keeps its turn, or its place among the chores
	}

	newer := read.rec.Version > job.rec.Version
	if newer || job.spec.Rev != read.spec.Rev {
		job.rec = read.rec
		job.state = read.state
		job.spec = read.spec
		job.due = read.due
		pod.reconcileRuns(job, now)
	}
	job.lost = job.spec.Group != "" && pod.heldElsewhere(job, now.Store)
	if job.slot != nil && (job.lost || job.slot.Group != job.spec.Group) {
		pod.releaseSlot(job)
		pod.requeue(job, now)
	}
	mayHaveNewRun := newer && len(job.runs) > 0 // a run that was just assigned must be accepted in time
	if job.due < job.entry.Time() || mayHaveNewRun {
		pod.requeue(job, now)
	}
}

// holdNewJob starts to hold a job that the pod has just read, if the job has work for this pod.
func (pod *Pod) holdNewJob(job *heldJob, now clock.Reading) {
	if job.rec.Version == 0 || job.rec.Due.IsZero() {
		return
	}
	if job.rec.Queue == keyspace.WaitingQueue {
		if o := job.observation(now.Store); o.InLane {
			pod.lanes.Observe(&o)
			return
		}
		pod.jobs.hold(job) // its retention or deadline has ended, or it is in the wrong line
		pod.plan.Wait(&job.entry, job.spec, plan.Nothing, now.Store)
		return
	}
	job.lost = pod.hasAssignedRun(job) // the pod then holds the job for that run, not for its entry
	if !job.lost {
		if pod.heldElsewhere(job, now.Store) || !pod.serves(job, now) {
			return
		}
	}

	pod.jobs.hold(job)
	pod.startAssignedRuns(job, now)
	pod.requeue(job, now)
}

// handleMissing processes a read that did not find a held job's record. The read may be stale, so
// only a write can confirm the deletion. The job's claims are renewed immediately. A job without
// runs is claimed as usual when it is due.
func (pod *Pod) handleMissing(job *heldJob, now clock.Reading) {
	for _, held := range job.runs {
		if held.needsRenewal() {
			job.queueClaimRenewal(held)
			pod.plan.SetTimer(&job.entry, now.Store)
		}
	}
}
