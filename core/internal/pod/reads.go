package pod

import (
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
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
	case job.awaitsStore(), read.Rec.Version < job.Rec.Version: // a missing record is noticed by the next write
		return
	case read.Rec.Version == job.Rec.Version && job.Rec.Queue == keyspace.WaitingQueue && (job.turn != nil || job.Spec.Rev == read.Spec.Rev):
		return // the job keeps its turn, or its place among the chores
	}

	changed := read.Rec.Version > job.Rec.Version || job.Spec.Rev != read.Spec.Rev
	if changed {
		job.Job = read
		pod.reconcileRuns(job, now)
	}
	job.lost = job.Spec.Group != "" && pod.holder.heldElsewhere(job.Job, now.Store)
	if job.slot != nil && (job.lost || job.slot.Group != job.Spec.Group) {
		pod.releaseSlot(job)
		pod.requeue(job, now)
	}
	// After a change, a job with runs may have a newly assigned run, or a result that has waited for
	// the definition.
	if job.Due < job.entry.Time() || changed && len(job.runs) > 0 {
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

// noteChange passes a notification to the part of the pod that it concerns. Any goroutine may call it.
func (pod *Pod) noteChange(c storetype.Change) {
	pod.host.Changed(c.Key)
	switch {
	case c.Key == keyspace.MetaKey, c.Key == keyspace.MaintenanceKey, c.Key == keyspace.OverridesKey:
		pod.filter.Invalidate()
	case strings.HasPrefix(c.Key, keyspace.AuditPrefix), strings.HasPrefix(c.Key, keyspace.LockPrefix): // makes no job due
	default:
		pod.finder.EndIdle(pod.clock.Now())
		if pod.inbox.hints.Len() < maxHints {
			pod.inbox.hints.Send(pod.loop, c)
		}
	}
}

// readChanged fetches the records named in change notifications, if they concern this pod:
//
//   - jobs that the pod holds;
//   - every-pod jobs that may have a run for this pod, and retries that may be handed to it;
//   - entries assigned to this pod in buckets that were already prefetched.
//
// The records are read in the background and passed to handleRecord.
func (pod *Pod) readChanged(hints []storetype.Change, now clock.Reading) {
	if len(hints) >= maxHints {
		pod.finder.NoteGap()
	}
	var keys, broadcasts []string
	for i := range hints {
		c := &hints[i]
		pod.slots.Changed(c.Key)
		pod.feed.Changed(c)
		switch job, due := pod.jobs[c.Key], clock.FromTime(c.Due); {
		case job != nil && c.Version == job.Rec.Version && job.Spec.WaitsInLane(): // the pod's own write
		case job != nil:
			keys = append(keys, c.Key)
		case c.Queue != keyspace.WaitingQueue:
			if due%clock.Millisecond == step.BroadcastMark {
				broadcasts = append(broadcasts, c.Key)
			}
			if due != 0 && pod.finder.WasRead(due, now.Store) && pod.holder.isAssigned(c.Queue, keyspace.StripeOf(c.Key, len(pod.finder.Stripes)), max(due, now.Store)) {
				keys = append(keys, c.Key)
			}
		}
	}

	slices.Sort(keys)
	pod.finder.Fetch(slices.Compact(keys), nil)
	if len(broadcasts) > 0 {
		session := pod.session.id
		pod.finder.Fetch(broadcasts, func(r *storetype.Record) bool { return finder.HasAssignedRun(r, session) || namesHolder(r, session) })
	}
}
