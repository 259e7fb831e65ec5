package pod

import (
	"context"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// resync repairs what the store may have lost in a failover or a rollback (R19).
func (pod *Pod) resync(now clock.Reading, newEpoch bool) { //nolint:revive // the flag describes the change
	if newEpoch {
		pod.env.Since = now.Store // the other pods need time to renew their restored claims
		pod.stale.all = !simswitch.BreakOldEpoch
	}
	pod.slots.Distrust()
	pod.loop.Go(pod.groups.findRestored)

	completions := pod.commits.completed.take(now.Mono)
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(completions)), storeio.PageSize) {
		pod.loop.Go(func(ctx context.Context) {
			jobs := pod.finder.Read(ctx, keys)
			pod.loop.Post(func(now clock.Reading) {
				for _, read := range jobs {
					pod.resendCompletions(read, completions[read.Rec.Key], now)
				}
			})
		})
	}
}

// resendCompletions queues the completions whose runs the record still lists as active.
func (pod *Pod) resendCompletions(read *finder.Job, events []step.Event, now clock.Reading) {
	events = slices.DeleteFunc(events, func(event step.Event) bool { return read.State.ByClaim(event.Claim) == nil })
	if len(events) == 0 {
		return
	}
	job := pod.jobs[read.Rec.Key]
	if job == nil {
		job = pod.jobs.hold(read)
	}
	job.events = append(job.events, events...)
	if !job.awaitsStore() {
		pod.requeue(job, now)
	}
}

// staleJobs lists the jobs whose records the pod read in an earlier epoch. A restored store can reuse version
// numbers, so compare-and-set does not protect a change computed from such a record.
type staleJobs struct {
	all  bool // the epoch has changed in this round
	list []*heldJob
}

// refreshStale drops or rereads the stale jobs. A job with a request in flight stays listed until the response
// arrives, because a failed request returns no record.
func (pod *Pod) refreshStale() {
	if pod.stale.all {
		pod.finder.ForgetDefinitions()
		pod.stale = staleJobs{list: slices.Collect(maps.Values(pod.jobs))}
	}
	pod.stale.list = slices.DeleteFunc(pod.stale.list, func(job *heldJob) bool {
		switch {
		case pod.jobs[job.Rec.Key] != job: // the pod has already dropped the job
		case job.inFlight:
			return false
		case job.change == nil && len(job.runs) == 0 && len(job.events) == 0:
			pod.forget(job)
		default:
			pod.reread(job)
		}
		return true
	})
}
