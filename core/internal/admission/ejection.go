package admission

import (
	"cmp"
	"iter"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// The pauses of an ejected pod between two trials (R47).
const (
	firstPause   = 20 * time.Second
	longestPause = 10 * time.Minute

	// These apply while all healthy pods are busy, because work then waits for the ejected pod's workers.
	firstBusyPause   = time.Second
	longestBusyPause = 30 * time.Second
)

// An ejection is a period in which the pod takes no attempts of a class, except for trials.
type ejection struct {
	since     clock.Micros // by the store's clock; 0 if the pod is not ejected
	trials    int
	pausedAt  time.Duration // when the ejection or the latest trial began
	peersBusy bool
	stalledAt time.Duration // since when the healthy pods have been busy without starting tasks; 0 if they are not
	rejoined  bool          // the pod owns its share again, so that it finds an attempt for the next trial
}

func (e *ejection) ejected() bool { return e.since != 0 }

func (e *ejection) beginTrial(now time.Duration) {
	e.trials++
	e.pausedAt = now
	e.rejoined = false
}

// eject ejects a failing pod, if another pod is healthy.
func (c *Controller) eject(class Class, h *health, now clock.Reading) {
	h.ejection = ejection{since: now.Store, pausedAt: now.Mono}
	c.reviewEjection(class, h, now.Mono)
}

// reviewEjection ends an ejection if no healthy pod is left, and otherwise prepares the next trial.
func (c *Controller) reviewEjection(class Class, h *health, now time.Duration) {
	healthy, busy, stalled := 0, 0, 0
	for peer := range c.HealthyPeers(class) {
		healthy++
		if isBusy(peer) {
			busy++
		}
		if isStalled(peer, class.Queue) {
			stalled++
		}
	}
	if healthy == 0 {
		h.ejection = ejection{}
		return
	}
	h.peersBusy = busy == healthy
	h.stalledAt = cmp.Or(h.stalledAt, now)
	if stalled < healthy {
		h.stalledAt = 0
	}
	h.rejoined = now-h.pausedAt >= ctxtime.Delay(firstPause, longestPause, h.trials)
}

func isBusy(peer *fleet.Peer) bool { return peer.Status.Busy() || peer.Status.Free <= 0 }

// isStalled reports whether a pod is busy, and has not started any task of a queue recently.
func isStalled(peer *fleet.Peer, queue string) bool {
	return isBusy(peer) && peer.Status.Flows[queue].Started == 0
}

// SetQueueRate records whether a queue has a rate.
func (c *Controller) SetQueueRate(queue string, rated bool) {
	c.ratedQueues = lazymap.Set(c.ratedQueues, queue, rated)
}

// needsTrial reports whether the pod is ejected for an attempt. While the healthy pods start nothing,
// they cannot show whether the work is at fault, so the pod runs what it can fail without harm.
func (c *Controller) needsTrial(h *health, spec *jobdef.Spec, run *step.Run, now time.Duration) bool {
	if h == nil || !h.ejected() {
		return false
	}
	stalled := h.stalledAt != 0 && now-h.stalledAt >= handoverWait
	usesRate := !spec.GroupRate.IsZero() || c.ratedQueues[spec.QueueName()]
	harmless := run.Attempt <= 1 && run.HasRetryLeft(spec) && !usesRate
	return !stalled || !harmless
}

// trialTime returns from when an attempt can be the next trial. The best trial is likely to succeed on
// a healthy pod, and can be retried if this pod is broken, so the other attempts wait longer.
func (h *health) trialTime(a *Attempt) time.Duration {
	pause := ctxtime.Delay(firstPause, longestPause, h.trials)
	if h.peersBusy {
		pause = ctxtime.Delay(firstBusyPause, longestBusyPause, h.trials)
	}
	at := h.pausedAt + pause

	retry, final := len(a.Run.FailedOn()) > 0, !a.Run.HasRetryLeft(a.Spec)
	switch {
	case retry && final:
		return at + longestBusyPause
	case retry, final, a.JobFailed, h.groups.hasFailed(a.Spec.Group):
		return at + handoverWait
	}
	return at
}

// creditLongAttempts ends an ejection if an attempt has outlasted every failure by far. With handlers
// of hours, a healthy pod would otherwise stay idle until its trial has ended.
func (c *Controller) creditLongAttempts(now time.Duration, running iter.Seq2[*jobdef.Spec, time.Duration]) {
	if !c.status.ejected() {
		return
	}
	for spec, claimed := range running {
		h := c.healthOf(spec)
		if h != nil && h.ejected() && Applies(spec) && claimed >= h.began && h.outlasts(now-claimed) {
			h.endStreak(now)
		}
	}
}

// outlasts reports whether an attempt of the given duration has run much longer than any failure.
func (h *health) outlasts(duration time.Duration) bool { return duration > 2*h.longest+time.Second }
