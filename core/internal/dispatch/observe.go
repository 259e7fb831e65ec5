package dispatch

import (
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

// Observe takes note of a record. The observation may be outdated, known already or about another
// pod's task.
func (d *Dispatcher) Observe(o *Observation) {
	t := d.tasks[o.Key]
	switch {
	case t == nil:
		d.add(o)
		return
	case o.Version < t.version:
		return
	case t.stage >= Claiming: // the host reports the result of its own write first
		if t.newer == nil || o.Version > t.newer.Version {
			t.newer = new(*o)
		}
		return
	}

	changed := o.Version > t.version
	if changed {
		d.noteTaken(t)
	}
	if !t.matches(o) || changed && t.Guest() {
		d.remove(t, o.Version)
		d.add(o)
	} else {
		if changed && t.stage != Waiting && t.stage != Loading {
			d.setStage(t, Waiting)
		}
		t.refresh(o)
		d.ownGuest(t, o)
	}
	d.update(t.lane)
}

// ObserveScan takes note of a page of a scan, and reports whether it had a new lane. skipped is the
// line whose remaining entries the scan omits.
func (d *Dispatcher) ObserveScan(page []Observation, skipped lane.Line) bool {
	lanes := len(d.lanes)
	for i := range page {
		o := &page[i]
		known := d.tasks[o.Key] != nil
		d.Observe(o)
		t := d.tasks[o.Key]
		if !known && t != nil && lane.LineAt(o.Position) == skipped && t.lane.unread > d.now.Store {
			t.lane.rewind(t.at) // the pod has missed this task, and probably others behind it
			d.update(t.lane)
		}
	}
	return len(d.lanes) > lanes
}

// NoteFailedScan records that the pod could not search for tasks.
func (d *Dispatcher) NoteFailedScan() { d.activity.LastFailure = d.now.Mono }

// add starts to track a task, if the pod owns it.
func (d *Dispatcher) add(o *Observation) {
	if !o.InLane || !slices.Contains(d.queues, o.Queue) || d.departed.outdate(o) {
		return
	}
	l := d.ownLane(o)
	if l == nil {
		return
	}
	defer d.update(l)

	// The next read finds a task far behind the head.
	nearHead := o.At <= l.unread || l.read != nil || l.failures > 0 || len(l.tasks) < simswitch.LanePage
	if nearHead && d.belongs(l, o) {
		d.track(l, o)
	}
}

// ownLane returns the state of an entry's lane, or nil if the pod does not own that lane.
func (d *Dispatcher) ownLane(o *Observation) *laneState {
	key := d.laneKeyOf(&o.Label)
	if l := d.lanes[key]; l != nil && l.owned() {
		return l
	}
	stripes := d.stripesOf(&key.id, o.Handler)
	if stripes == nil {
		return nil
	}
	l := d.openLane(o)
	if l != nil {
		l.own(o.Handler, stripes)
		if o.Group == "" { // the scan shows only the stripes of the first entries
			l.rewind(0)
		}
	}
	return l
}

// belongs reports whether an entry belongs into the head of its lane, which the pod owns.
func (d *Dispatcher) belongs(l *laneState, o *Observation) bool {
	if o.Group != "" && o.Handler == l.handler {
		return true
	}
	share := d.host.Share(o.Queue, o.Handler)
	if o.Group == "" {
		return share.Owns[o.Stripe%len(share.Owns)]
	}
	l.mixed = true
	if o.Serial() {
		return o.Ordered || share.Runs || share.RunsElsewhere
	}
	return share.OwnsLine(l.id.Line())
}

// track adds a task to the head of its lane, or leaves it to a later read if the head is full.
func (d *Dispatcher) track(l *laneState, o *Observation) {
	place := placeOf(o)
	if o.Serial() {
		for _, later := range slices.Concat(l.turns, l.aside) {
			if later.gates() && place.compare(later.place) < 0 {
				d.setStage(later, Waiting)
			}
		}
	}
	if n := len(l.tasks); n >= d.headLimit(l) && place.compare(l.tasks[n-1].place) > 0 {
		l.rewind(o.At)
		return
	}

	t := d.newTask(l, o)
	if len(l.tasks)*o.Size >= maxLoadBytes {
		t.record = nil
	}
	d.setStage(t, Waiting)
}

// remove forgets a task that has left its place with the given version.
func (d *Dispatcher) remove(t *Task, version uint64) {
	d.setStage(t, Gone)
	if t.lane.id.Group != "" && !t.Guest() { // a guest is removed on any change
		d.departed.add(t.key, version)
	}
}

// distrust forgets a task about which the store's responses disagree, as after a stale read or a
// failover. The next read of the lane decides, and no serial task starts before it.
func (d *Dispatcher) distrust(t *Task) {
	l := t.lane
	d.setStage(t, Gone)
	if !t.Guest() {
		l.rewindBefore(t)
	}
	d.update(l)
}

// HandleChange processes a change notification of a job's or task's record.
func (d *Dispatcher) HandleChange(change *storetype.Change) {
	t := d.tasks[change.Key]
	if t != nil && change.Version == 0 {
		d.lookUp(change.Key)
	}
	if change.Version == 0 || t != nil && change.Version <= t.version {
		return
	}

	line := lane.ExpiryLine
	if change.Queue == keyspace.WaitingQueue {
		line = lane.LineAt(clock.FromTime(change.Due))
	}
	inGroup := line >= lane.FirstGroupLine
	if !inGroup || t != nil && t.Guest() && t.stage < Claiming {
		o := d.plainEntry(change, line)
		d.Observe(&o)
	}
	if inGroup && (t != nil && !t.Guest() || d.mayOwn(change.Key, line)) {
		d.lookUp(change.Key)
	}
}

// plainEntry describes an announced record. The key and the position identify a lane without a group,
// so such a task needs no read. The scan finds a task that needs several features.
func (d *Dispatcher) plainEntry(change *storetype.Change, line lane.Line) Observation {
	o := Observation{Key: change.Key, Version: change.Version}
	if line < lane.FirstPlainLine || line >= lane.FirstGroupLine {
		return o
	}
	for handler := range jobdef.TaskHandlerVariants(lane.HandlerOf(change.Key)) {
		for _, queue := range d.queues {
			id, ok := line.PlainLane(queue, handler)
			if !ok {
				continue
			}
			o.InLane = true
			o.Label = lane.Label{Queue: queue, Priority: id.Priority, Handler: handler}
			o.Stripe = keyspace.StripeOf(change.Key, len(d.config.Stripes))
			o.At = lane.TimeAt(clock.FromTime(change.Due), d.now.Store)
			o.Ready = o.At
			return o
		}
	}
	return o
}

// mayOwn reports whether a record in a group's line can be this pod's. The key of a parked job does
// not show its handler.
func (d *Dispatcher) mayOwn(key string, line lane.Line) bool {
	if !strings.Contains(key, keyspace.TaskMark) {
		return len(d.queues) > 0
	}
	for handler := range jobdef.TaskHandlerVariants(lane.HandlerOf(key)) {
		for _, queue := range d.queues {
			if d.host.Share(queue, handler).OwnsLine(line) {
				return true
			}
		}
	}
	return false
}
