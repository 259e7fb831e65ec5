package dispatch

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// beginTurn passes a worker that the chooser has given to a lane to the lane's next task. It
// returns false if no task can have it.
func (d *Dispatcher) beginTurn(l *laneState) bool {
	t := d.nextTask(l)
	if t == nil {
		return false
	}
	t.firstTurn = cmp.Or(t.firstTurn, d.now.Mono)
	l.width = t.width
	if t.record != nil {
		d.setStage(t, Loaded)
	} else {
		d.setStage(t, Loading)
		d.load(t, 0)
	}
	d.prefetch(l)
	return true
}

// nextTask returns the task that gets the lane's next worker, or nil.
func (d *Dispatcher) nextTask(l *laneState) *Task {
	if l.stages[Granted] > 0 {
		return l.turns[slices.IndexFunc(l.turns, func(t *Task) bool { return t.stage == Granted })]
	}
	if !l.hasRoom() {
		return nil
	}

	var own *Task
	if i := d.nextOwn(l); d.canStart(l, i) {
		own = l.tasks[i]
	}
	guest := l.nextGuest()
	if guest == nil || d.storeTime(guest.offer.takeAt) > d.now.Store || own != nil && !precedes(guest, own, d.now.Mono) {
		return own
	}
	return guest
}

// maxLag is how far another pod may fall behind in a lane before this pod helps it in spite of its
// own backlog. A shorter time would make pods that progress alike compete for the same tasks.
const maxLag = clock.Second

// precedes reports whether a guest goes before the pod's own next task in the lane. A pod that has
// just offered that task has no backlog behind it.
func precedes(guest, own *Task, now time.Duration) bool {
	if guest.offer.urgent || own.leftToOthers(now) {
		return guest.at < own.at
	}
	return guest.at < own.at-maxLag
}

// canStart reports whether the pod could start the i-th task of the head now.
func (d *Dispatcher) canStart(l *laneState, i int) bool {
	return l.knows(i) && !l.tasks[i].foreign && l.tasks[i].readyAt() <= d.now.Store
}

// nextOwn returns the index of the next task in the head. The pod skips the tasks that it has just
// offered, if it has others.
func (d *Dispatcher) nextOwn(l *laneState) int {
	for i := 0; d.canStart(l, i) && !l.tasks[i].serial(); i++ {
		if !l.tasks[i].leftToOthers(d.now.Mono) {
			return i
		}
	}
	return 0
}

// NextLoaded returns the task that has been [Loaded] for the longest time, or nil. It returns the same
// task until the host moves it to another stage.
func (d *Dispatcher) NextLoaded() *Task {
	for len(d.loaded) > 0 {
		if t := d.loaded[0]; t.stage == Loaded {
			return t
		}
		d.loaded[0] = nil
		d.loaded = d.loaded[1:]
	}
	return nil
}

func (d *Dispatcher) move(t *Task, next Stage) {
	d.setStage(t, next)
	d.update(t.lane)
}

// Hold lets a task keep its worker until Grant, Refuse or Cancel.
func (d *Dispatcher) Hold(t *Task) { d.move(t, Held) }

// Grant continues a task that is [Held] or [Refused].
func (d *Dispatcher) Grant(t *Task) {
	switch t.stage { //nolint:exhaustive // no other stage waits for the host
	case Held:
		d.move(t, Loaded)
	case Refused:
		d.move(t, Granted)
	}
}

// maxRefused is the number of refused tasks above which only one of each lane keeps its slot request.
const maxRefused = 1000

// Refuse frees the worker of a task that must wait for its group.
func (d *Dispatcher) Refuse(t *Task) {
	t.lane.contender.Permits().NoteRefusal()
	if d.stages[Refused] >= maxRefused && t.lane.stages[Refused] > 0 {
		d.Cancel(t)
		return
	}
	d.move(t, Refused)
}

// Claim records that the host is about to write the claim of a task.
func (d *Dispatcher) Claim(t *Task) { d.move(t, Claiming) }

// Start records that the store has committed the claim of a task. limit is the number of tasks that
// its group may run at once, which exceeds the label's width if a rate limits the starts.
func (d *Dispatcher) Start(t *Task, limit int) {
	t.lane.limit = limit
	d.chooser.Start(t.lane.contender)
	d.move(t, Running)
}

// FreeWorker takes back the worker of a task that has started. A stuck handler keeps its worker
// beyond [Dispatcher.Settle].
func (d *Dispatcher) FreeWorker(t *Task) {
	d.chooser.Finish(t.lane.contender)
	if t.stage == Running {
		d.move(t, Finished)
	}
}

// Cancel returns a task to its lane, unless its claim may have been sent.
func (d *Dispatcher) Cancel(t *Task) {
	if t.stage > Waiting && t.stage < Claiming {
		d.move(t, Waiting)
	}
}

// Preempt is like Cancel for a [Loaded] task whose worker a job has taken. The lane keeps its turn.
func (d *Dispatcher) Preempt(t *Task) {
	d.chooser.ReturnTurn(t.lane.contender)
	d.Cancel(t)
}

// Bounds of the tasks that are set aside. Beyond them, the task's lane waits.
const (
	maxAside        = 10_000
	maxAsideInGroup = 256
)

// SetAside ends the turn of a task that must not start on this pod, and offers the task to the
// others, starting with the session taker. The lane continues unless the task is ordered. The task
// returns to the lane when it changes, or with Cancel.
func (d *Dispatcher) SetAside(t *Task, taker string) { d.setAside(t, taker, false) }

// PassOn is like SetAside for a task that another pod is expected to start. The later tasks of a serial
// lane wait for it.
func (d *Dispatcher) PassOn(t *Task, taker string) { d.setAside(t, taker, t.serial()) }

func (d *Dispatcher) setAside(t *Task, taker string, keepsPlace bool) {
	l := t.lane
	if d.stages[Aside] >= maxAside || l.id.Group != "" && len(l.aside) >= maxAsideInGroup {
		d.postpone(t)
	} else {
		t.ensureOffer().taker = taker
		t.offer.keepsPlace = keepsPlace
		t.repeatOffer()
		d.setStage(t, Aside)
	}
	d.update(l)
}

// The delay of a postponed task doubles from 8 ms to a second.
const (
	firstPostponement = 8 * clock.Millisecond
	maxPostponements  = 7
)

// postpone ends a turn that has changed nothing, and delays the task's next one. The owner of a guest
// offers it again.
func (d *Dispatcher) postpone(t *Task) {
	if t.Guest() || !t.lane.owned() {
		d.setStage(t, Gone)
		return
	}
	t.notBefore = d.now.Store + firstPostponement<<t.postponed
	t.postponed = min(t.postponed+1, maxPostponements)
	d.setStage(t, Waiting)
}

// Settle ends a turn. The observation describes the record as the host last wrote or read it.
func (d *Dispatcher) Settle(t *Task, o *Observation) {
	if t.stage == Gone {
		return
	}
	newer := t.newer
	t.newer = nil
	if t.stage < Running && t.matches(o) && o.Version == t.version {
		d.postpone(t)
	} else {
		d.remove(t, o.Version)
		d.add(o)
	}
	if newer != nil && newer.Version > o.Version {
		d.Observe(newer)
	}
	d.update(t.lane)
}
