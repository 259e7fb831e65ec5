package dispatch

import (
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// SetOverrides passes on what operators have set for groups (R54). Like the limit in a task's label, an
// override is only a hint for how many turns to begin.
func (d *Dispatcher) SetOverrides(byGroup map[string]semaphore.Override) {
	d.overrides = byGroup
	for _, l := range d.lanes {
		if override := byGroup[l.id.Group]; override != l.override {
			l.override = override
			if !simswitch.BreakOverride {
				d.update(l)
			}
		}
	}
}

// currentWidth returns the width of the lane's tasks under the group's overrides.
func (l *laneState) currentWidth() int { return l.override.WidthOf(l.width, l.limit) }

// HasPermit reports whether the rate of the task's queue allows its claim.
func (t *Task) HasPermit() bool { return t.lane.contender.Permits().AllowsClaim() }

// Chooser returns the chooser of the lanes, whose permits the host keeps up to date (R55). Only the
// Dispatcher may begin and end turns.
func (d *Dispatcher) Chooser() *lane.Chooser[*laneState] { return d.chooser }

// fractionOf returns [lane.Contender.Fraction]. The pods divide a lane without a group, and all pods
// receive the same offers.
func (d *Dispatcher) fractionOf(l *laneState) float64 {
	switch {
	case l.id.Group == "":
		return float64(max(len(l.stripes), 1)) / float64(len(d.config.Stripes))
	case l.owned():
		return 1
	case len(l.guests) > 0:
		return 1 / float64(1+len(d.host.Share(l.id.Queue, l.guests[0].handler).Takers))
	}
	return l.contender.Fraction
}
