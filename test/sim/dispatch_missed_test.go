//go:build belfrysim

package sim

import (
	"slices"
	"time"
)

// After a run has missed a group slot, its pod keeps the next worker or slot for it (R40). The model
// infers a miss from the calls of the handlers.

// slotReservation is how long a slot waits for a worker before its task has missed it.
const slotReservation = time.Second

// noteMissedSlot is called while p could start t, whose group has had a free slot for the given time.
func (m *dispatchModel) noteMissedSlot(t *modelTask, p *modelPod, free time.Duration) {
	if t.Group != "" && free >= slotReservation-3*m.turnover() { // the release of the slot, and a sample at each end
		p.missed[t.lane] = time.Now()
	}
}

// hasMissed reports whether a task still waits that may have missed a slot of the lane on the pod.
func (p *modelPod) hasMissed(l *modelLane) bool {
	return slices.ContainsFunc(l.open, func(t *modelTask) bool {
		return !t.running && t.place.latest.Before(p.missed[l]) && slices.Contains(p.handlers, t.Handler)
	})
}

// mayKeepAfterMiss reports whether misses explain why p starts no task of a lane: p keeps all of its
// free workers for other groups that are full, or full pods keep all free slots of the lane.
func (m *dispatchModel) mayKeepAfterMiss(l *modelLane, p *modelPod, now time.Time) bool {
	workers, slots := 0, 0
	for other := range p.missed {
		if other != l && p.hasMissed(other) && m.freeSlots(other, now) <= 0 && len(m.live) > 1 {
			workers++
		}
	}
	for _, other := range m.live {
		if other != p && other.hasMissed(l) && other.freeWorkers(l.template.Queue, now) <= 0 {
			slots++
		}
	}
	keptWorkers := min(workers, max(1, (p.workers-p.reserved)/4))
	return keptWorkers >= p.freeWorkers(l.template.Queue, now) || slots >= m.freeSlots(l, now)
}

// mayKeepAfterJobMiss reports whether p may keep all of its free workers for jobs that wait for group
// slots. A job that has missed a slot also keeps a worker for its later runs, so any due job counts.
// So does a running job, because p may not know yet that another pod has claimed the run.
func (m *dispatchModel) mayKeepAfterJobMiss(p *modelPod, now time.Time) bool {
	waiting := 0
	for _, j := range m.groupedJobs {
		if len(m.live) > 1 && (j.running > 0 || now.After(j.nextFire)) {
			waiting++
		}
	}
	return waiting > 0 && min(waiting, max(1, p.workers/4)) >= p.workers-p.all.used(now)
}

// freeWorkers returns how many more tasks of a queue the pod can certainly run.
func (p *modelPod) freeWorkers(queue string, now time.Time) int {
	return min(p.workers-p.all.used(now), p.workers-p.reserved-p.tasks.used(now), p.queueLimit(queue)-p.byQueue[queue].used(now))
}
