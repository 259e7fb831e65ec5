package dispatch

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// A Stage is a step on the way from the head of a lane to the stored end of an attempt. That way is
// called a turn.
type Stage uint8

// The stages of a task.
const (
	Gone     Stage = iota // the Dispatcher does not track the task
	Waiting               // has no turn
	Aside                 // was not admitted, and has neither a worker nor a record
	Loading               // has a worker, and the record is being read
	Loaded                // has a worker, and the host can claim it
	Held                  // has a worker, and waits for the host, which usually requests a group slot
	Refused               // waits for a group slot, without a worker
	Granted               // has a group slot, and waits for a worker
	Claiming              // the claim is being written
	Running               // the run has the worker
	Finished              // the handler has returned, and the result is being written
)

// unclaimedTurn reports whether the host may hold a record or a slot for a claim that it has not sent.
func (s Stage) unclaimedTurn() bool { return s >= Loading && s < Claiming }

// reservesWorker reports whether the task has a worker that no run uses yet.
func (s Stage) reservesWorker() bool {
	return s == Loading || s == Loaded || s == Held || s == Claiming
}

// HasWorker reports whether a task at this stage uses or reserves a worker.
func (s Stage) HasWorker() bool { return s.reservesWorker() || s == Running }

type stageCounts [Finished + 1]int

func (c *stageCounts) preparing() int { return c[Loading] + c[Loaded] + c[Held] }

func (c *stageCounts) claimed() int { return c[Claiming] + c[Running] + c[Finished] }

// gates reports whether a task that has left the head still blocks the later tasks. An ordered task
// does so until its result is stored, and another serial task until it has started or is set aside
// without its place.
func (t *Task) gates() bool {
	if t.ordered && !simswitch.BreakOrderedGate {
		return t.stage > Waiting
	}
	if t.stage == Aside {
		return t.offer.keepsPlace
	}
	return t.serial() && t.stage >= Loading && t.stage < Running
}

// setStage is the only function that changes a task's stage. It keeps the lists, the counts and the
// worker consistent with it. The caller must then update the lane.
func (d *Dispatcher) setStage(t *Task, next Stage) {
	l, previous := t.lane, t.stage
	if previous.reservesWorker() && !next.HasWorker() {
		d.chooser.Release(l.contender)
	}
	if previous >= Loading && previous < Running && next < Loading {
		d.host.Release(t)
	}
	if previous >= Loading && next < Loading {
		t.record = nil
	}

	sameList := previous.unclaimedTurn() && next.unclaimedTurn()
	if !sameList {
		d.unlist(t)
	}
	d.count(t, -1)
	t.stage = next
	t.since = d.now.Mono
	d.count(t, 1)
	if !sameList {
		d.list(t)
	}
	if next == Loaded {
		d.loaded = append(d.loaded, t)
	}
}

func (d *Dispatcher) count(t *Task, n int) {
	d.stages[t.stage] += n
	t.lane.stages[t.stage] += n
	if t.stage == Claiming {
		t.lane.contender.Permits().Claims += n
	}
	if t.gates() {
		t.lane.gates += n
	}
}

func (d *Dispatcher) unlist(t *Task) {
	switch l := t.lane; {
	case t.stage == Gone:
		d.tasks[t.key] = t
	case t.stage == Waiting && t.Guest():
		l.guests = without(l.guests, t)
	case t.stage == Waiting:
		l.tasks = without(l.tasks, t)
		d.longHeads.count(l, -1)
	case t.stage == Aside:
		l.aside = without(l.aside, t)
	case t.stage.unclaimedTurn():
		l.turns = without(l.turns, t)
	}
}

func (d *Dispatcher) list(t *Task) {
	switch l := t.lane; {
	case t.stage == Gone:
		delete(d.tasks, t.key)
		if t.Guest() && t.serial() && l.owned() { // the task may still precede those of the head
			l.rewindBefore(t)
		}
	case t.stage == Waiting && t.Guest():
		i, _ := slices.BinarySearchFunc(l.guests, t, func(a, b *Task) int {
			return cmp.Or(cmp.Compare(a.offer.order, b.offer.order), comparePlaces(a, b))
		})
		l.guests = slices.Insert(l.guests, i, t)
	case t.stage == Waiting:
		l.serial = l.serial || t.serial()
		l.ordered = l.ordered || t.ordered
		d.longHeads.count(l, 1)
		if dropped := l.insert(t, d.headLimit(l)); dropped != nil {
			d.setStage(dropped, Gone)
		}
	case t.stage == Aside:
		l.aside = append(l.aside, t)
	case t.stage.unclaimedTurn():
		l.turns = append(l.turns, t)
	}
}
