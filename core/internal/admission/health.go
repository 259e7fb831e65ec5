package admission

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// FailingAfter is the number of consecutive failures from which a class counts as failing on a pod (R47).
const FailingAfter = 3

// A success after a class was failing suggests that the tasks were at fault, and not the pod. For
// doubtPeriod, the class then counts as failing only after nothing but failures for doubtfulStreak,
// and the failures of groups that are known to fail here do not count.
const (
	doubtPeriod    = 10 * time.Minute
	doubtfulStreak = 10 * time.Second
)

// A health holds what the recent attempts of one class say about the pod. All times are monotonic.
type health struct {
	streak

	doubtUntil time.Duration
	groups     groupFailures
	longest    time.Duration // the duration of the longest failed attempt
}

// A streak consists of the failures since the latest success.
type streak struct {
	ejection

	failures int           // those that have no other explanation
	began    time.Duration // when the first of them was claimed
	failing  bool
}

func (c *Controller) healthOf(spec *jobdef.Spec) *health {
	if len(c.health) == 0 {
		return nil
	}
	return c.health[ClassOf(spec)]
}

// Succeeded records that a handler has succeeded or snoozed. claimed is the monotonic time of its claim.
func (c *Controller) Succeeded(spec *jobdef.Spec, claimed time.Duration, now clock.Reading) {
	h := c.healthOf(spec)
	if h == nil || !Applies(spec) {
		return
	}
	if h.ejected() && claimed < h.began { // the pod may have broken since
		return
	}
	wasFailing := h.failing
	h.endStreak(now.Mono)
	delete(h.groups.byName, spec.Group)
	if wasFailing {
		c.updateStatus()
	}
}

func (h *health) endStreak(now time.Duration) {
	if h.failing {
		h.doubtUntil = now + doubtPeriod
	}
	h.streak = streak{}
}

// Failed records that a handler has failed or timed out. claimed is the monotonic time of its claim.
func (c *Controller) Failed(a *Attempt, claimed time.Duration, now clock.Reading) {
	if !Applies(a.Spec) {
		return
	}
	class := ClassOf(a.Spec)
	if c.health[class] == nil {
		c.health = lazymap.Set(c.health, class, &health{})
	}
	h := c.health[class]
	duration := now.Mono - claimed
	if h.outlasts(duration) { // the attempt may have been taken for a success
		h.doubtUntil = 0
	}
	h.longest = max(h.longest, duration)

	before := h.streak
	badGroup := now.Mono < h.doubtUntil && h.groups.isFailing(a.Spec.Group)
	h.groups.add(a.Spec.Group, now.Mono)
	if explained := a.JobFailed || a.Run.FailedLastElsewhere(c.self) || badGroup; !explained {
		h.countFailure(claimed, now.Mono)
	}
	if h.failing && !h.ejected() {
		c.eject(class, h, now)
	}
	if h.failing != before.failing || h.ejected() != before.ejected() {
		c.updateStatus()
	}
}

func (h *health) countFailure(claimed, now time.Duration) {
	if h.failures == 0 {
		h.began = claimed
	}
	h.failures++
	if h.failures >= FailingAfter && (now >= h.doubtUntil || now-h.began >= doubtfulStreak) {
		h.failing = true
	}
}

// reviewHealth updates the ejections, and forgets what is outdated.
func (c *Controller) reviewHealth(now time.Duration) {
	for class, h := range c.health {
		if h.ejected() {
			c.reviewEjection(class, h, now)
		}
		h.groups.prune(now)
		if now >= h.doubtUntil && h.failures == 0 && len(h.groups.byName) == 0 {
			delete(c.health, class)
		}
	}
}
