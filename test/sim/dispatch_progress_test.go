//go:build belfrysim

package sim

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

const (
	recoveryTime    = 3 * time.Second // how long the cluster counts as disturbed after a fault
	disturbedBound  = 5 * time.Second
	silentLossBound = 15 * time.Second
	crowdedBound    = 20 * time.Second // see exceedsMemory
	lostAfter       = 90 * time.Second
	expiryTime      = 5 * time.Second // how long a task may block its group after its deadline

	shrunkLanes = 16 // the lanes that a pod tracks with the feature small-lanes

	// These exceptions are listed under "Delays" in core/internal/dispatch/DESIGN.md.
	retryAvoidance = 3 * time.Second
	suspectCrashes = 3
	keptSlotTime   = 3 * time.Second // a second, and the longer wait after a missed slot
	widenTime      = 2 * time.Second // until a large fleet's offers reach a pod that has run out of work
)

// A taskWait describes the uninterrupted period for which one pod has been allowed to start a task.
type taskWait struct {
	since      time.Time
	idleSince  time.Time          // since when the pod has also had a free worker
	turnSince  time.Time          // since when the task's lane has also had no running task
	passedBy   map[*modelLane]int // starts of other lanes on the pod
	jobsInARow int
	jobsSince  time.Time // when the first job of that row started
}

// turnover is how long a worker or a slot counts as used after its handler has returned.
func (m *dispatchModel) turnover() time.Duration { return 8 * m.roundTrip() }

// startBound returns the part of the bounds that jobs and tasks share, for a wait that began at since.
func (m *dispatchModel) startBound(since time.Time) time.Duration {
	bound := 30*m.roundTrip() + 200*time.Millisecond + m.replicaLag
	switch {
	case m.on["silent-loss"], m.on["holds"] && m.mayNeedPoll():
		bound += silentLossBound
	case m.on["reported-loss"], since.Before(m.disturbedUntil), since.Before(m.ejectedUntil):
		bound += disturbedBound
	}
	return bound
}

// mayNeedPoll reports whether only the poll may show a pod the change of a hold or an override. The read
// after a reported loss can be stale.
func (m *dispatchModel) mayNeedPoll() bool {
	return m.on["silent-loss"] || m.on["reported-loss"] && m.on["stale"]
}

// progressBound returns how long a task may wait beside a free worker, if the wait began at since.
func (m *dispatchModel) progressBound(since time.Time) time.Duration {
	bound := m.startBound(since)
	if since.Before(m.crowdedUntil) {
		bound += crowdedBound
	} else if m.on["group-holds"] { // a pod may have evicted the lane while it was held
		bound += max(0, crowdedBound-since.Sub(m.crowdedUntil))
	}
	return bound
}

// exceedsMemory reports whether more lanes have tasks than a pod tracks, so that they may have to
// take turns in its memory.
func (m *dispatchModel) exceedsMemory() bool {
	lanes := 0
	for _, l := range m.lanes {
		lanes += min(len(l.open), 1)
	}
	return m.on["small-lanes"] && lanes > shrunkLanes
}

// disturb records a fault that may stop all progress for the given time.
func (m *dispatchModel) disturb(blocked time.Duration) {
	m.blockedUntil = explain.Later(m.blockedUntil, time.Now().Add(blocked))
	m.disturbedUntil = m.blockedUntil.Add(recoveryTime)
}

// checkProgress updates the waits of all tasks, and checks that none waits beside a free worker.
func (m *dispatchModel) checkProgress() {
	now := time.Now()
	if m.exceedsMemory() {
		m.crowdedUntil = now.Add(recoveryTime)
	}
	m.noteEjections(now)
	var expired []*modelTask
	for _, t := range m.open {
		if !t.Deadline.IsZero() && now.Sub(t.Deadline) > expiryTime {
			expired = append(expired, t)
		}
		if now.Before(m.blockedUntil) || !m.laneIsOpen(t.lane, now) {
			clear(t.waits)
			continue
		}
		for _, p := range m.live {
			m.checkWait(t, p, now)
		}
	}
	for _, t := range expired {
		m.finish(t)
	}
}

func (m *dispatchModel) checkWait(t *modelTask, p *modelPod, now time.Time) {
	wait := &t.waits[p.index]
	if !m.isReady(t, p, now) || m.mayBeBlocked(t, p, now) {
		*wait = taskWait{}
		return
	}
	if wait.since.IsZero() {
		*wait = taskWait{since: now, idleSince: now, turnSince: now}
	}
	m.noteMissedSlot(t, p, now.Sub(wait.since))
	if t.lane.slots.used(now) > 0 {
		wait.turnSince = now
		wait.passedBy = nil
	}
	full := p.freeWorkers(t.Queue, now) <= 0 || m.mayKeepAfterJobMiss(p, now)
	if full || m.keepsWorkersForJobs(p, now) || m.mayLackPermit(t.Queue) || m.mayKeepWorkersForRate(p, t.Queue, now) {
		wait.idleSince = now
		return
	}
	idle := now.Sub(wait.idleSince)
	if slices.Contains(t.failedOn, p.name) { // the pod first leaves the retry to the others
		idle -= retryAvoidance
	}
	m.longestIdle = max(m.longestIdle, idle)
	bound := m.progressBound(wait.idleSince)
	if idle > bound && (m.mayKeepSlots(t.lane, p, now) || m.mayKeepPermits(t.Queue) || m.mayKeepAfterMiss(t.lane, p, now)) {
		bound += keptSlotTime
	}
	if wasBusy := wait.idleSince.After(wait.since); wasBusy && m.on["topics"] {
		bound = max(bound, widenTime)
	}
	if idle > bound && !m.reported["progress"] {
		m.violate("progress", t, "(%s) has waited for %v beside a free worker of %s; %s",
			m.describe(t), idle.Round(time.Millisecond), p.name, m.describeLoad())
	}
}

// keepsWorkersForJobs reports whether a burst of jobs is in progress, and tasks have their half of the
// pod's workers. The other workers can look free, because the pod can lose each claim to another pod.
func (m *dispatchModel) keepsWorkersForJobs(p *modelPod, now time.Time) bool {
	return now.Sub(m.lastBurstStart) < m.turnover() && p.tasks.used(now) >= max(1, p.workers/2)
}

// laneIsOpen reports whether the holds and the group's limits certainly allow another start.
func (m *dispatchModel) laneIsOpen(l *modelLane, now time.Time) bool {
	_, held := m.holds[l.template.Queue]
	return !held && m.freeSlots(l, now) > 0
}

// freeSlots returns how many tasks the limits of a lane certainly allow to start.
func (m *dispatchModel) freeSlots(l *modelLane, now time.Time) int {
	if l.template.Group == "" {
		return math.MaxInt
	}
	group := m.limitsOf(l)
	if group.mayBeHeld {
		return 0
	}
	free := slices.Min(group.limits) - l.slots.used(now)
	for _, rate := range group.rates {
		free = min(free, rate.Starts-l.starts.within(rate.Per+m.turnover()))
	}
	return free
}

// mayKeepSlots reports whether other pods may keep all free slots of a lane for tasks that p cannot run.
func (m *dispatchModel) mayKeepSlots(l *modelLane, p *modelPod, now time.Time) bool {
	others := 0
	for _, t := range l.open {
		if !t.running && t.place.earliest.Before(now) && !slices.Contains(p.handlers, t.Handler) {
			others++
		}
	}
	return others >= m.freeSlots(l, now)
}

// isReady reports whether p must be willing to run t, apart from limits and order.
func (m *dispatchModel) isReady(t *modelTask, p *modelPod, now time.Time) bool {
	switch {
	case t.running, t.unsure, now.Before(t.place.latest), m.mayHaveExpired(t):
		return false
	case !p.serving, !slices.Contains(p.queues, t.Queue), !slices.Contains(p.handlers, t.Handler):
		return false
	case p.avoids(t, now):
		return false
	case t.interrupted && m.crashes >= suspectCrashes: // the other crashes may have followed a claim
		return false
	}
	return len(t.failedOn) == 0 || now.After(t.retryAt)
}

// mayBeBlocked reports whether the next task of a group with a limit of 1 may be one that p need
// not run, or that p first leaves to the other pods.
func (m *dispatchModel) mayBeBlocked(t *modelTask, p *modelPod, now time.Time) bool {
	return t.GroupLimit == 1 && slices.ContainsFunc(t.lane.open, func(other *modelTask) bool {
		leftToOthers := other != t && slices.Contains(other.failedOn, p.name)
		if t.Ordered {
			return other.precedes(t) || !t.precedes(other) && (leftToOthers || !m.isReady(other, p, now))
		}
		return other.Debounce == 0 && other.place.earliest.Before(now) && (leftToOthers || !m.isReady(other, p, now))
	})
}

func (m *dispatchModel) describeLoad() string {
	var parts []string
	for _, p := range m.live {
		parts = append(parts, fmt.Sprintf("%s runs %d/%d", p.name, p.all.running, p.workers))
	}
	return strings.Join(parts, ", ")
}
