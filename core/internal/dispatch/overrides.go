package dispatch

import "github.com/belfry-io/belfry/core/internal/lane"

// SetLimits sets the concurrency limits that operators have given to groups (R54). Like the limit in a
// task's label, each is only a hint for how many turns to begin.
func (d *Dispatcher) SetLimits(byGroup map[string]int) {
	d.limits = byGroup
	for _, l := range d.lanes {
		if limit := byGroup[l.id.Group]; limit != l.override {
			l.override = limit
			d.update(l)
		}
	}
}

// Permits returns the permits of a queue, which the host keeps up to date (R55).
func (d *Dispatcher) Permits(queue string) *lane.Permits { return d.chooser.Permits(queue) }

// TopPriority calls [lane.Chooser.TopPriority].
func (d *Dispatcher) TopPriority(queue string) (priority int, waiting bool) {
	return d.chooser.TopPriority(queue)
}

// ShareStarts calls [lane.Chooser.ShareStarts].
func (d *Dispatcher) ShareStarts(queue string, on bool) { d.chooser.ShareStarts(queue, on) }

// WaitingLanes counts the lanes of a queue and a priority that wait for a turn. The pods divide a lane
// without a group, so each counts its fraction.
func (d *Dispatcher) WaitingLanes(queue string, priority int) (lanes float64) {
	for _, l := range d.lanes {
		switch {
		case !l.contender.Waiting() || l.id.Jobs || l.tier() != (tier{queue, priority}):
		case l.id.Group == "":
			lanes += float64(max(len(l.stripes), 1)) / float64(len(d.config.Stripes))
		default:
			lanes++
		}
	}
	return lanes
}
