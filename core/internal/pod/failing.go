package pod

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
)

// failingAfter is the number of consecutive failures from which a handler counts as failing on a
// pod (R47).
const failingAfter = 3

// The pause between two trials doubles within these limits.
const (
	firstTrialPause = 5 * time.Second
	maxTrialPause   = 5 * time.Minute
)

// failureStreaks tracks the handlers whose latest attempts on this pod have failed.
type failureStreaks struct {
	byHandler map[string]*failureStreak
	failing   []string // heartbeats share the slice, so it is replaced instead of modified
}

// A failureStreak lasts until the handler succeeds. A failing pod may have no work of its own with
// which to end the streak, so it occasionally takes one other attempt as a trial.
type failureStreak struct {
	failures  int
	pause     time.Duration
	nextTrial time.Duration
	trial     string // the job that has the current trial
}

// observe records the result of an attempt.
func (f *failureStreaks) observe(spec *jobdef.Spec, kind step.OutcomeKind, now time.Duration) {
	handler := spec.QualifiedHandler()
	streak := f.byHandler[handler]
	switch {
	case kind == step.Succeeded && streak != nil:
		delete(f.byHandler, handler)
		f.failing = slices.DeleteFunc(slices.Clone(f.failing), func(other string) bool { return other == handler })
	case kind == step.Failed || kind == step.TimedOut:
		streak = cmp.Or(streak, &failureStreak{pause: firstTrialPause})
		f.byHandler = lazymap.Set(f.byHandler, handler, streak)
		streak.failures++
		streak.trial = ""
		if streak.failures == failingAfter {
			streak.nextTrial = now + streak.pause
			f.failing = append(slices.Clip(f.failing), handler)
		}
	}
}

func (f *failureStreaks) fails(handler string) bool { return slices.Contains(f.failing, handler) }

// trialDue reports whether a failing handler may have another trial.
func (f *failureStreaks) trialDue(handler string, now time.Duration) bool {
	return now >= f.byHandler[handler].nextTrial
}

// grantTrial reports whether a job of a failing handler has the trial, and begins one if it is due.
func (f *failureStreaks) grantTrial(spec *jobdef.Spec, now time.Duration) bool {
	streak := f.byHandler[spec.QualifiedHandler()]
	if now >= streak.nextTrial {
		streak.pause = min(2*streak.pause, maxTrialPause)
		streak.nextTrial = now + streak.pause
		streak.trial = spec.ID
	}
	return streak.trial == spec.ID
}

// failsAlone reports whether a handler is failing on this pod, but not on some other pod of the queue.
func (pod *Pod) failsAlone(class taskClass) bool {
	return pod.failures.fails(class.handler) && pod.hasHealthyPeer(class)
}

func (pod *Pod) hasHealthyPeer(class taskClass) bool {
	return slices.ContainsFunc(pod.fleet.view.Takers(class.queue, class.handler), func(peer *fleet.Peer) bool {
		return peer.ID != pod.session.id && !peer.Status.Fails(class.handler)
	})
}

// hasEqualPeer reports whether another pod can take a class of work, and is not failing unless this
// pod is too.
func (pod *Pod) hasEqualPeer(class taskClass) bool {
	if !pod.failures.fails(class.handler) {
		return pod.hasHealthyPeer(class)
	}
	return slices.ContainsFunc(pod.fleet.view.Takers(class.queue, class.handler), func(peer *fleet.Peer) bool { return peer.ID != pod.session.id })
}

// mayHelp reports whether the pod looks for tasks in the shares of other pods.
func (pod *Pod) mayHelp(entry *step.LaneEntry, now clock.Reading) bool {
	return !pod.failsAlone(taskClass{entry.Queue, entry.Handler}) || pod.failures.trialDue(entry.Handler, now.Mono)
}

// exceedsShare reports whether a failing pod is about to start a task of another pod's share.
func (pod *Pod) exceedsShare(t *turn, now clock.Reading) bool {
	class := classOf(t.job.spec)
	if !pod.failsAlone(class) {
		return false
	}
	owners := &pod.lanes.owners
	home := owners.shareOf(class.queue, class.handler).home[owners.stripeFor(&t.lane.id, t.job.rec.Stripe)]
	return !home && !pod.failures.grantTrial(t.job.spec, now.Mono)
}

// leavesToFullPod reports whether a failing pod would get a job only because a healthy pod has no
// free worker. The job then waits briefly for that pod's next worker, but never becomes a misfire.
func (pod *Pod) leavesToFullPod(job *heldJob, now clock.Reading) bool {
	class := classOf(job.spec)
	if !pod.failures.fails(class.handler) || job.turn != nil {
		return false
	}
	if now.Store-job.due >= min(clock.FromDuration(handoverWait), job.spec.MisfireThreshold(job.due)/2) {
		return false
	}
	assignment := pod.fleet.assigner.ForBucket(class.queue, assign.BucketOf(job.due))
	return slices.ContainsFunc(pod.fleet.view.Takers(class.queue, class.handler), func(peer *fleet.Peer) bool {
		healthyButFull := peer.ID != pod.session.id && peer.Status.Full && !peer.Status.Fails(class.handler)
		return healthyButFull && assignment.RankOf(job.rec.Stripe, peer.ID) == 0
	})
}
