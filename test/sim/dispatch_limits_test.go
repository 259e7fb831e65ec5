//go:build belfrysim

package sim

import (
	"cmp"
	"fmt"
	"time"
)

// checkMayStart checks that a starting task is due, and is neither finished, expired nor held.
func (m *dispatchModel) checkMayStart(t *modelTask) {
	now := time.Now()
	switch {
	case t.running:
		m.violate("repeat", t, "runs twice at once")
	case t.cancelled:
		if now.Sub(t.ended) > m.inFlight() {
			m.violate("cancel", t, "started after it was cancelled")
		}
	case !t.Deadline.IsZero() && now.Sub(t.Deadline) > m.inFlight():
		m.violate("deadline", t, "started after its deadline")
	case t.finished && !t.mayRepeat:
		m.violate("repeat", t, "ran again without a crash")
	case !t.unsure && t.place.earliest.Sub(now) > m.inFlight():
		m.violate("start-time", t, "started before %s", m.stamp(t.place.earliest))
	}
	if since := m.holds[t.Queue]; !since.IsZero() && now.Sub(since) > time.Second+m.progressBound(since) {
		m.violate("hold", t, "started while its queue was held")
	}
}

// checkLimits checks the limits after an attempt has been counted.
func (m *dispatchModel) checkLimits(t *modelTask, p *modelPod) {
	m.checkConcurrency(p)
	if p.tasks.running > p.workers-p.reserved {
		m.violate("limits", t, "took a reserved worker of %s", p.name)
	}
	if p.byQueue[t.Queue].running > p.queueLimit(t.Queue) {
		m.violate("limits", t, "exceeded the queue limit of %s", p.name)
	}
	if t.Group != "" && t.lane.slots.running > t.GroupLimit {
		m.violate("limits", t, "exceeded the group limit of %d", t.GroupLimit)
	}
	if rate := t.GroupRate; rate.Starts > 0 && t.lane.startedWithin(rate.Starts+1, rate.Per-m.inFlight()) {
		m.violate("limits", t, "exceeded the rate of %v", rate)
	}
}

func (m *dispatchModel) checkConcurrency(p *modelPod) {
	if p.all.running > p.workers {
		m.report("limits", nil, fmt.Sprintf("%s runs %d handlers", p.name, p.all.running))
	}
}

func (p *modelPod) queueLimit(queue string) int { return cmp.Or(p.queueLimits[queue], p.workers) }

// startedWithin reports whether at least n attempts have started in the window that ends now.
func (l *modelLane) startedWithin(n int, window time.Duration) bool {
	return len(l.starts) >= n && time.Since(l.starts[len(l.starts)-n]) < window
}
