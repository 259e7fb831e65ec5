package pod

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

// heldLanes is the event loop's state of the lanes from which the pod takes tasks (R28).
type heldLanes struct {
	byID     map[lane.ID]*heldLane
	chooser  *lane.Chooser[*heldLane]
	sleeping alarms[*heldLane]
	blocked  map[string]*heldLane      // the lanes that wait for an ordered task, by the task's key
	limited  map[lane.ID]time.Duration // until when helping with another pod's lane is useless
	owners   laneOwners
	scope    laneScope
	opensAt  time.Duration // no task starts earlier, so that the first scan can find urgent lanes

	turns     map[string]*turn // by record key
	preparing int              // workers that are set aside for reads and for unclaimed turns
	refused   int              // turns that wait for a group slot without a worker
	toLoad    []*turn
	toClaim   []*turn
	toRead    []*heldLane // lanes of groups
	toLookUp  []string    // keys of announced tasks whose lane is unknown
	loads     int         // loads in flight
	reads     int         // reads of groups' lanes in flight
	lookingUp bool
	aside     asideTurns
	offered   map[string]bool // keys of the tasks that other pods leave to this one

	waitingSince time.Duration // since when a lane has waited for a worker; 0 if none does
	lastTurn     time.Duration // when a lane last got a worker
	evictedAt    time.Duration // the first eviction since findEvicted last acted; 0 if there was none
	failedAt     time.Duration // when a read or a load last failed; 0 if none has
}

// A laneScope holds the facts on which the pod's knowledge of the lanes depends.
type laneScope struct {
	active      bool // the pod takes tasks
	receiving   bool // a migration or a restore is bringing tasks, in any order
	session     string
	epoch       string
	maintenance string // the queues on hold
}

// Bounds of the pod's memory for lanes.
const (
	maxLanes     = 20_000
	maxHeadTasks = 100_000 // in all lanes together, unless that leaves a lane fewer than 2*minLanePage
	minLanePage  = 8
)

func newHeldLanes(opts *Options, stripes int) heldLanes {
	shares := make([]lane.Share, len(opts.Queues))
	for i, queue := range opts.Queues {
		shares[i] = lane.Share{Queue: queue, Weight: opts.QueueWeights[queue], Limit: opts.QueueLimits[queue]}
	}
	return heldLanes{
		byID:    map[lane.ID]*heldLane{},
		chooser: lane.NewChooser[*heldLane](opts.Concurrency-opts.ReservedWorkers, shares),
		blocked: map[string]*heldLane{},
		owners:  laneOwners{stripes: stripes},
		turns:   map[string]*turn{},
		offered: map[string]bool{},
	}
}

// headLimit returns the number of tasks that the head of a lane may hold.
func (h *heldLanes) headLimit() int {
	return max(2*minLanePage, min(maxHeadTasks/(len(h.byID)+1), 2*storetype.MaxBatch))
}

// openLane starts to take tasks from a lane.
func (pod *Pod) openLane(id *lane.ID, handler string, now clock.Reading) *heldLane {
	if len(pod.lanes.byID) >= maxLanes {
		pod.evictLane(now)
	}
	l := &heldLane{id: *id, handler: handler, stripes: pod.allStripes, pageSize: minLanePage, taskBytes: unknownTaskBytes}
	if id.Group == "" {
		l.stripes = pod.lanes.owners.shareOf(id.Queue, handler).stripes
	} else {
		l.unread = never // the caller rewinds to the entry that it has seen
		l.offered = pod.lanes.offered
	}
	l.contender = pod.lanes.chooser.Add(id, l)
	pod.lanes.byID[*id] = l
	return l
}

// evictLane drops the least urgent of a few random lanes. The scan finds it again, so the lanes
// still take turns if there are more than the pod can hold.
func (pod *Pod) evictLane(now clock.Reading) {
	const sample = 8
	var victim *heldLane
	seen := 0
	for _, l := range pod.lanes.byID {
		if victim == nil || cmp.Or(l.id.Priority-victim.id.Priority, cmp.Compare(victim.wantsWorkerAt(), l.wantsWorkerAt())) < 0 {
			victim = l
		}
		if seen++; seen == sample {
			break
		}
	}
	pod.dropLane(victim, now)
	pod.lanes.evictedAt = cmp.Or(pod.lanes.evictedAt, now.Mono)
}

// findEvicted has the scan look for evicted lanes when there is room for them or they have waited
// long. An immediate search would evict other lanes without end.
func (pod *Pod) findEvicted(now clock.Reading) {
	const longestWait = 30 * time.Second
	if at := pod.lanes.evictedAt; at != 0 && (len(pod.lanes.byID) < maxLanes/2 || now.Mono-at > longestWait) {
		pod.lanes.evictedAt = 0
		pod.shared.scan.hurry()
	}
}

// dropLane forgets a lane. Its claimed runs continue.
func (pod *Pod) dropLane(l *heldLane, now clock.Reading) {
	if l.dropped {
		return
	}
	l.dropped = true
	l.tasks = nil
	l.contender.Leave()
	pod.lanes.sleeping.cancel(l)
	delete(pod.lanes.byID, l.id)
	delete(pod.lanes.blocked, l.blockedBy)
	for _, t := range slices.Concat(l.turns, l.aside) {
		pod.cancelTurn(t, now)
	}
}

// updateLane tells the chooser whether a lane can use a worker. It must follow every change of the
// lane.
func (pod *Pod) updateLane(l *heldLane, now clock.Reading) {
	if l.dropped {
		return
	}
	at := l.wantsWorkerAt()
	if at <= now.Store {
		l.contender.Enter()
		return
	}

	l.contender.Leave()
	switch {
	case at != never:
		// The limit allows for a step of the store's clock.
		pod.lanes.sleeping.set(l, now.Mono+min(at-now.Store, 2*clock.Second).Duration())
		if first := l.first(); first != nil && first.ordered {
			delete(pod.lanes.blocked, l.blockedBy)
			l.blockedBy = first.key
			pod.lanes.blocked[first.key] = l
		}
	case l.id.Group != "" && len(l.turns)+len(l.aside) == 0 && !l.reading:
		pod.dropLane(l, now)
	}
	if l.borrowed {
		l.borrowed = false
		clock.Signal(pod.shared.scan.wake) // the other pod may have more
	}
}

// firstScanWait is the longest time for which tasks wait for the first scan of the lanes.
const firstScanWait = 500 * time.Millisecond

// checkLaneScope starts over with the lanes if the pod has stopped or resumed taking tasks, or if
// the store's epoch, its migration or the holds have changed.
func (pod *Pod) checkLaneScope(now clock.Reading) {
	scope := laneScope{
		active:    !pod.claimsSuspended(now) && pod.drainState.at == 0 && pod.fleet.view != nil && pod.server.known,
		epoch:     pod.server.epoch,
		session:   pod.session.id,
		receiving: pod.shared.move.Load().Incoming(),
	}
	var held []string
	for _, queue := range pod.opts.Queues {
		if pod.onHold(queue) {
			held = append(held, queue)
		}
	}
	scope.maintenance = strings.Join(held, ",")
	if scope == pod.lanes.scope {
		return
	}

	pod.lanes.scope = scope
	pod.lanes.owners.setView(pod.fleet.view, pod.session.id)
	for _, l := range pod.lanes.byID {
		pod.dropLane(l, now)
	}
	for _, t := range pod.lanes.turns {
		pod.cancelTurn(t, now)
	}
	pod.lanes.opensAt = now.Mono + firstScanWait
	pod.shared.scan.unfiled.Store(true)
	pod.shared.scan.active.Store(scope.active && len(held) < len(pod.opts.Queues))
	pod.shared.scan.hurry()
}

// serveLanes gives the free workers to lanes, and starts the store calls that the lanes need.
func (pod *Pod) serveLanes(now clock.Reading) {
	lanes := &pod.lanes
	lanes.sleeping.ring(now.Mono, func(l *heldLane) { pod.updateLane(l, now) })
	for now.Mono >= lanes.opensAt && pod.suspects.alone == nil {
		l, ok := lanes.chooser.Next(pod.workersForTasks(now) - lanes.preparing)
		if !ok {
			break
		}
		lanes.preparing++
		lanes.lastTurn = now.Mono
		pod.useWorker(l, now)
	}
	pod.readGroupLanes(now)
	pod.loadTurns()
	pod.lookUpTasks()
	pod.findEvicted(now)

	switch {
	case !lanes.chooser.Waiting():
		lanes.waitingSince = 0
	case lanes.waitingSince == 0:
		lanes.waitingSince = max(now.Mono, 1)
	}
}

// useWorker spends a worker that was set aside for a lane on its next task, or on reading that task.
func (pod *Pod) useWorker(l *heldLane, now clock.Reading) {
	granted := l.turnAt(stageGranted)
	switch {
	case granted != nil:
		pod.resumeTurn(granted, now)
	case l.first() != nil:
		pod.beginTurn(l, now)
		readsAhead := l.id.Group == "" && max(l.unread, l.retryAt) <= now.Store && len(l.tasks) < l.pageSize
		if readsAhead {
			pod.requestRead(l, now)
		}
		pod.preload(l)
	default:
		l.workers++
		pod.requestRead(l, now)
	}
	pod.updateLane(l, now)
}

// backlogAfter is how long lanes must wait for workers before the pod asks other pods for help.
const backlogAfter = 150 * time.Millisecond

// backlogged reports whether the pod has tasks that it cannot start.
func (h *heldLanes) backlogged(now time.Duration) bool {
	failing := h.failedAt != 0 && now-h.failedAt < 2*fleet.HeartbeatInterval
	return failing || len(h.aside.list) > maxOffers || h.waitingSince != 0 && now-h.waitingSince >= backlogAfter
}

// stalled reports whether tasks wait and no worker has become free for a while.
func (h *heldLanes) stalled(now time.Duration) bool {
	return h.waitingSince != 0 && now-max(h.waitingSince, h.lastTurn) >= backlogAfter
}

// wait returns how long the event loop may sleep before the lanes need it.
func (h *heldLanes) wait(now time.Duration) time.Duration {
	wait := h.sleeping.wait(now)
	if h.waitingSince != 0 || len(h.toClaim) > 0 {
		wait = min(wait, backlogAfter)
	}
	if len(h.aside.list) > 0 {
		wait = min(wait, h.aside.checkAt-now)
	}
	return wait
}
