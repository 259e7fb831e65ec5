package dispatch

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// A laneKey identifies a laneState. The pod divides a group's lane by [Share.Audience], so that tasks
// which only full pods can run do not hide the others. Serial tasks stay together to keep their order.
type laneKey struct {
	id       lane.ID
	audience uint64
}

func (d *Dispatcher) laneKeyOf(label *lane.Label) laneKey {
	key := laneKey{id: label.Lane()}
	if label.Width > 1 && !label.Job {
		key.audience = d.host.Share(label.Queue, label.Handler).Audience
	}
	return key
}

// A laneState holds the pod's tasks of one lane. Each task is in one of its lists, except for a
// claimed task.
type laneState struct {
	laneKey
	head

	guests []*Task // waiting tasks that other pods have offered, in the order in which to take them
	turns  []*Task // oldest first
	aside  []*Task // oldest first
	stages stageCounts
	gates  int // tasks outside the head that the later ones must wait for; see Task.gates

	contender *lane.Contender[*laneState]
	override  semaphore.Override
	stripes   []int  // the stripes that the pod reads; nil if it has only guests
	handler   string // the handler for which the pod owns the lane
	width     int    // of the latest task
	limit     int    // of the task that has started last; see Dispatcher.Start
	serial    bool   // the lane has had a serial task
	ordered   bool   // the lane has had an ordered task
	mixed     bool   // the lane has had several handlers, which can be for different pods

	read     *Read    // nil unless one is queued or in flight
	seen     []uint64 // hashes of the places that the latest serial read has found beyond the head
	readers  int      // workers that wait for the read
	pace     pace
	checkAt  time.Duration // when to look up a first task that blocks the lane; 0 if none does
	offering laneOffers
}

func (l *laneState) owned() bool { return l.stripes != nil }

// own makes the pod responsible for the lane's tasks in some stripes.
func (l *laneState) own(handler string, stripes []int) {
	l.handler = handler
	l.stripes = stripes
}

// stripesOf returns the stripes in which the pod owns the tasks of a lane that have the given handler.
func (d *Dispatcher) stripesOf(id *lane.ID, handler string) []int {
	switch share := d.host.Share(id.Queue, handler); {
	case id.Group == "":
		return share.Stripes
	case share.OwnsLine(id.Line()):
		return d.config.Stripes
	}
	return nil
}

// openLane returns the state of the lane of an entry, or nil if the pod has no room for it.
func (d *Dispatcher) openLane(o *Observation) *laneState {
	key := d.laneKeyOf(&o.Label)
	l := d.lanes[key]
	if l == nil && d.makeRoom(&key.id, o.Ready) {
		l = &laneState{laneKey: key, unread: clock.Never, override: d.overrides[o.Group]}
		l.contender = d.chooser.Add(&l.id, l)
		d.lanes[key] = l
		d.laneCount[o.Queue]++
	}
	return l
}

// disown forgets the unclaimed tasks of a lane, except for its guests.
func (d *Dispatcher) disown(l *laneState) {
	for _, t := range slices.Concat(l.tasks, l.turns, l.aside) {
		if !t.Guest() {
			d.setStage(t, Gone)
		}
	}
	d.releaseReaders(l)
	l.read = nil
	l.head = head{unread: clock.Never}
	l.stripes = nil
	l.mixed = false
}

// abandon forgets all unclaimed tasks of a lane.
func (d *Dispatcher) abandon(l *laneState) {
	d.disown(l)
	for _, t := range slices.Concat(l.guests, l.turns, l.aside) {
		d.setStage(t, Gone)
	}
	d.update(l)
}

// hasRoom reports whether the lane may begin another turn. It allows one turn more than the group
// can run, so that a slot can pass directly to the next task.
func (l *laneState) hasRoom() bool {
	if l.id.Group == "" {
		return true
	}
	if l.gates > 0 || l.stages[Refused] > 0 {
		return false
	}
	unstarted := l.readers + len(l.turns) + l.stages[Claiming]
	return unstarted == 0 || unstarted+l.stages[Running] < l.currentWidth()
}

// maxSleep limits the sleep of a lane, because the store's clock can jump.
const maxSleep = 2 * clock.Second

// update tells the chooser whether a lane can use a worker, and sets the lane's alarm. It must
// follow every change of the lane.
func (d *Dispatcher) update(l *laneState) {
	if !l.owned() {
		l.unread = clock.Never
	}
	if d.closeIfEmpty(l) {
		return
	}

	l.contender.Fraction = d.fractionOf(l)
	wake := min(d.superviseRead(l), d.watchFirstTask(l))
	if !l.contender.Waiting() {
		l.offering.waitingSince = d.now.Mono
	}
	regular, yielding := d.wantsWorkerAt(l)
	switch now := d.now.Store; {
	case regular <= now:
		l.contender.Enter(lane.Regular)
	case yielding <= now:
		l.contender.Enter(lane.Yielding)
		wake = min(wake, regular)
	default:
		l.contender.Leave()
		wake = min(wake, regular, yielding)
	}
	if ready := l.ownReadyAt(); ready > d.now.Store {
		wake = min(wake, ready)
	}
	d.queueForOffers(l)

	if wake == clock.Never {
		d.sleeping.Cancel(l)
	} else {
		d.sleeping.Set(l, d.now.Mono+max(1, min(wake-d.now.Store, maxSleep)).Duration())
	}
}

// storeTime converts a monotonic time.
func (d *Dispatcher) storeTime(mono time.Duration) clock.Micros {
	return d.now.Store + clock.FromDuration(mono-d.now.Mono)
}

// wantsWorkerAt returns from when a lane can use another worker with each standing. A time is never
// if it depends on an event.
func (d *Dispatcher) wantsWorkerAt(l *laneState) (regular, yielding clock.Micros) {
	switch {
	case l.stages[Granted] > 0:
		return 0, 0
	case !l.hasRoom():
		return clock.Never, clock.Never
	}

	regular, yielding = l.ownReadyAt(), clock.Never
	if known := l.knows(0); known && l.tasks[0].foreign || !known && !d.mayAwaitRead(l) {
		regular = clock.Never
	}
	if guest := l.nextGuest(); guest != nil {
		yielding = d.storeTime(guest.offer.takeAt)
		if guest.offer.urgent {
			regular = min(regular, yielding)
		}
	}
	return regular, yielding
}

// closeIfEmpty forgets a lane that has no tasks. The pod keeps its own lanes without a group, because
// they are few and a new one needs a read.
func (d *Dispatcher) closeIfEmpty(l *laneState) bool {
	tasks := len(l.tasks) + len(l.guests) + len(l.turns) + len(l.aside) + l.stages.claimed()
	if tasks > 0 || l.unread != clock.Never || l.read != nil || l.id.Group == "" && l.owned() {
		return false
	}
	l.contender.Leave()
	d.sleeping.Cancel(l)
	delete(d.outdated, l)
	if d.lanes[l.laneKey] == l {
		delete(d.lanes, l.laneKey)
		d.laneCount[l.id.Queue]--
	}
	return true
}

// pollInterval returns how often the pod checks a lane that it cannot use, in case it has missed the
// event that changes this. All lanes together cost at most 1,000 checks a second.
func (d *Dispatcher) pollInterval() time.Duration {
	return max(time.Second, time.Duration(len(d.lanes))*time.Millisecond)
}

// watchFirstTask looks up a first task that the pod cannot start and that blocks others. It returns
// the time of the next lookup.
func (d *Dispatcher) watchFirstTask(l *laneState) clock.Micros {
	if !l.serial || !l.isBlocked(d.now.Store) {
		l.checkAt = 0
		return clock.Never
	}
	if l.checkAt <= d.now.Mono {
		if l.checkAt != 0 {
			d.lookUp(l.tasks[0].key)
		}
		l.checkAt = (d.now.Mono + d.pollInterval()).Truncate(time.Second / 4) // lanes that poll together share a read
	}
	return d.storeTime(l.checkAt)
}

func (l *laneState) isBlocked(now clock.Micros) bool {
	if len(l.tasks) == 0 {
		return false
	}
	first := l.tasks[0]
	othersWait := len(l.tasks) > 1 || l.unread != clock.Never
	return first.running || first.foreign || othersWait && first.ready > now
}
