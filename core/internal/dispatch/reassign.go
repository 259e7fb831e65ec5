package dispatch

import "slices"

// Reassign adapts the lanes after the pod's shares or the set of pods have changed.
func (d *Dispatcher) Reassign() {
	for _, l := range d.lanes {
		d.reassign(l)
	}
}

// preparesStart reports whether an owned lane has given out a worker, and has not sent a claim yet.
func (l *laneState) preparesStart() bool {
	return l.owned() && l.readers+l.stages.preparing() > 0 && l.stages[Claiming] == 0
}

// reassign adapts a lane to the current shares, or leaves that to a later Advance if the lane is about
// to start a task. A start takes several round trips, so with a slow store, none would complete
// while a rolling restart keeps moving the lane. Meanwhile it can have two owners, which is safe (R51).
func (d *Dispatcher) reassign(l *laneState) {
	stripes := d.stripesOf(&l.id, l.handler)
	// If the pod lost its stripes and got them back, it ignored the tasks that arrived in between.
	moved := l.mixed || !slices.Equal(stripes, l.stripes) || d.outdated[l]
	if moved && l.preparesStart() {
		d.outdated[l] = true
		return
	}
	delete(d.outdated, l)

	switch {
	case !l.owned():
	case d.audienceChanged(l):
		d.disown(l)
		d.host.Scan() // finds the tasks again
	case moved:
		d.disown(l)
		l.own(l.handler, stripes)
		l.rewind(0)
	}
	l.repeatOffers()
	d.update(l)
}

func (d *Dispatcher) audienceChanged(l *laneState) bool {
	divided := l.id.Group != "" && !l.id.Jobs && !l.serial
	return divided && d.host.Share(l.id.Queue, l.handler).Audience != l.audience
}
