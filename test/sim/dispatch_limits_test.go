//go:build belfrysim

package sim

import (
	"cmp"
	"fmt"
	"slices"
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
	group := m.limitsOf(t.lane)
	if limit := slices.Max(group.limits); t.Group != "" && t.lane.slots.running > limit {
		m.violate("limits", t, "exceeded the group limit of %d", limit)
	}
	if rate := t.GroupRate; rate.Starts > 0 && !group.overridden && t.lane.starts.within(rate.Per-m.inFlight()) > rate.Starts {
		m.violate("limits", t, "exceeded the rate of %v", rate)
	}
	m.checkOverrides(t, t.Group, t.lane.starts)
	m.checkOverrides(t, t.Queue, m.queueStarts[t.Queue])
}

func (m *dispatchModel) checkConcurrency(p *modelPod) {
	if p.all.running > p.workers {
		m.report("limits", nil, fmt.Sprintf("%s runs %d handlers", p.name, p.all.running))
	}
}

func (p *modelPod) queueLimit(queue string) int { return cmp.Or(p.queueLimits[queue], p.workers) }

// startTimes is sorted.
type startTimes []time.Time

// within counts the starts in the window that ends now.
func (s startTimes) within(window time.Duration) int {
	first, _ := slices.BinarySearchFunc(s, time.Now().Add(-window), time.Time.Compare)
	return len(s) - first
}
