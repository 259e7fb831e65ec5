package pod

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lazymap"
)

// busyPeerWait is how long a failing pod leaves a retry to healthy pods that start nothing. It doubles
// with each failure of the run on this pod, so that long tasks elsewhere cost only a few attempts.
const busyPeerWait = 15 * time.Second

// hasPeer reports whether another pod can take a class of work and satisfies selected.
func (pod *Pod) hasPeer(class taskClass, selected func(*fleet.Peer) bool) bool {
	for peer := range pod.fleet.view.Takers(class.queue, class.handler) {
		if peer.ID != pod.session.id && selected(peer) {
			return true
		}
	}
	return false
}

func (c taskClass) worksOn(peer *fleet.Peer) bool { return !peer.Status.Fails(c.handler) }

func (pod *Pod) hasHealthyPeer(class taskClass) bool { return pod.hasPeer(class, class.worksOn) }

// hasActivePeer reports whether a healthy pod has recently started tasks of the class's queue.
func (pod *Pod) hasActivePeer(class taskClass) bool {
	return pod.hasPeer(class, func(peer *fleet.Peer) bool { return class.worksOn(peer) && peer.Status.Flows[class.queue].Started > 0 })
}

// leavesRetry reports whether the pod is failing, and a retry should keep waiting for a healthy pod.
// If a trial is due, the retry gets it instead of waiting.
func (pod *Pod) leavesRetry(spec *jobdef.Spec, failedOn []string, waited time.Duration, now clock.Reading) bool {
	class := classOf(spec)
	blocksNextRun := spec.Period() != 0 && waited >= spec.Period().Duration()
	if !pod.failures.fails(class.handler) || blocksNextRun || !pod.hasHealthyPeer(class) {
		return false
	}

	streak := pod.failures.byHandler[class.handler]
	if pod.hasActivePeer(class) {
		streak.peerActive = lazymap.Set(streak.peerActive, class.queue, now.Mono)
	}
	limit := busyPeerWait
	for _, session := range failedOn {
		if session == pod.session.id {
			limit *= 2
		}
	}
	return min(waited, now.Mono-streak.peerActive[class.queue]) < limit && !streak.retry.grant(spec.ID, now.Mono)
}

// hasEqualPeer reports whether another pod can take a class of work, and is not failing unless this
// pod is too.
func (pod *Pod) hasEqualPeer(class taskClass) bool {
	failing := pod.failures.fails(class.handler)
	return pod.hasPeer(class, func(peer *fleet.Peer) bool { return failing || class.worksOn(peer) })
}

// keepsToShare reports whether a failing pod leaves an offered task to the healthy pods. That applies
// to first attempts, because leavesRetry decides about the others. If a trial is due, the task gets it.
func (pod *Pod) keepsToShare(job *heldJob, now clock.Reading) bool {
	spec, class := job.spec, classOf(job.spec)
	retry := len(job.state.Runs) > 0 && job.state.Runs[0].Attempt > 1
	if retry || spec.MissesDeadline(now.Store+clock.FromDuration(handoverWait)) {
		return false
	}
	blocksRetries := spec.GroupWidth() == 1 && spec.Retry.Max > 0 && (now.Store-job.state.ReadyAt()).Duration() >= busyPeerWait
	if blocksRetries && !pod.hasActivePeer(class) { // the retries behind it could show that the pod works
		return false
	}
	fails := pod.failures.predictsFailure(class.handler, spec.Group, spec.ID) && pod.hasHealthyPeer(class)
	return fails && !pod.failures.byHandler[class.handler].help.grant(spec.ID, now.Mono)
}

// leavesToBusyPod reports whether a failing pod would get a job only because a healthy pod is full
// or has a backlog. The job then stays due for that pod's sweep, until declineEnd.
func (pod *Pod) leavesToBusyPod(job *heldJob, now clock.Reading) bool {
	class := classOf(job.spec)
	if !pod.failures.predictsFailure(class.handler, job.spec.Group, job.spec.ID) {
		return false
	}
	if now.Store >= job.declineEnd() {
		return false
	}
	assignment := pod.fleet.assigner.ForBucket(class.queue, assign.BucketOf(job.due))
	return pod.hasPeer(class, func(peer *fleet.Peer) bool {
		// Full alone is not enough. This pod may have prefetched the job while the peer was full,
		// and a peer with a backlog stops being full whenever it starts a task.
		return class.worksOn(peer) && peer.Status.Busy() && assignment.RankOf(job.rec.Stripe, peer.ID) == 0
	})
}

// declineEnd returns when a failing pod claims a job that it has left to a busy pod. Half of the
// misfire threshold remains for the claim.
func (job *heldJob) declineEnd() clock.Micros {
	return job.due + min(clock.FromDuration(handoverWait), job.spec.MisfireThreshold(job.due)/2)
}
