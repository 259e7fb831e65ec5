package pod

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// needsWrite reports whether the pod's entry is outdated, or the record must be polled.
func (r *queueRate) needsWrite(member *semaphore.Member, now time.Duration) bool {
	stored := r.record.Member(r.member)
	switch {
	case r.uncertain, member.Pending != stored.Pending:
		return true
	case member.Demand.Permits == 0:
		return stored.Demand.Permits > 0 || member.Pending > 0 && now >= r.pollAt
	}
	outdated := stored.Demand.Permits > 0 && (stored.Demand.Priority != r.priority || stored.Session != member.Session)
	return outdated || !r.refused || now >= r.pollAt
}

func (pod *Pod) sendPermitWrite(r *queueRate, member *semaphore.Member) {
	r.lanes = cmp.Or(pod.lanes.WaitingLanes(r.queue, r.priority), r.lanes, 1)
	member.Demand.Lanes = r.lanes
	if r.stock == 1 { // the first task waits for one round, even if the pod has only a fraction of its lane
		member.Demand.Lanes = max(r.lanes, 1)
	}

	write := &groupWrite{name: keyspace.QueueRateGroup(r.queue), member: *member, force: r.uncertain, queueRate: r.override}
	write.pause = time.Duration(max(len(r.record.Pods), 1)) * pod.writeGap(r)
	r.busy = true
	r.uncertain = false
	pod.tasks.Go(func() {
		pod.writeGroups(write)
		pod.inbox.call(func(now clock.Reading) { pod.handlePermitWrite(r, write, now) })
	})
}

func (pod *Pod) handlePermitWrite(r *queueRate, write *groupWrite, now clock.Reading) {
	r.busy = false
	if write.err != nil || write.member.Session != pod.session.id {
		r.uncertain = true
		r.reviewAt = now.Mono + semaphore.Poll/4
		return
	}
	r.record = write.stored
	r.session = write.member.Session
	r.reviewAt = now.Mono + pod.pauseAfter(r, write)
	r.pollAt = now.Mono + semaphore.Poll
	if write.queueRate != r.override {
		r.unused += write.permits
		return
	}

	r.permits.Held += write.permits
	if write.permits > 0 {
		r.idleSince = now.Mono
	}
	r.refused = write.permits < write.member.Demand.Permits
	if r.refused {
		pod.lanes.ShareEqually(r.queue, lane.Starts)
		longest := maxRateSleep
		if r.record.HasOtherPods(r.member) { // they may give permits back
			longest = semaphore.Poll
		}
		r.pollAt = now.Mono + min((r.record.NextPermitAt(r.override, now.Store)-now.Store).Duration(), longest)
	}
}

// writeGap returns the mean time between two writes of the record by any pods. Permits that become free
// wait for the next write, so a short window needs frequent ones.
func (pod *Pod) writeGap(r *queueRate) time.Duration {
	const shortest, longest = 20 * time.Millisecond, 100 * time.Millisecond
	return max(shortest, min(r.override.Rate.Per/25, longest), 3*pod.plan.RoundTrip()/2)
}

// pauseAfter leaves a gap for each pod in the record. Its length is random, so that some gaps are long
// enough for the compare-and-set of a distant pod.
func (pod *Pod) pauseAfter(r *queueRate, write *groupWrite) time.Duration {
	gaps := min(rand.ExpFloat64(), 4)
	if write.written {
		gaps += float64(max(len(r.record.Pods)-1, 0))
	}
	return max(startPoll, time.Duration(gaps*float64(pod.writeGap(r))))
}
