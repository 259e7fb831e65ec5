package admission

import (
	"cmp"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/fleet"
)

// A Status is what the pod's heartbeats say about admission. It is immutable.
type Status struct {
	Failures []fleet.Failure
	Suspects []string // the queues in which suspects wait
}

// Status returns the current status. The pointer changes only if the contents do.
func (c *Controller) Status() *Status { return c.status }

func (s *Status) ejected() bool {
	return slices.ContainsFunc(s.Failures, func(f fleet.Failure) bool { return f.Ejected != 0 })
}

func (c *Controller) updateStatus() {
	next := Status{Suspects: slices.Sorted(maps.Keys(c.suspects.waiting))}
	for class, h := range c.health {
		if h.failing {
			next.Failures = append(next.Failures, fleet.Failure{Queue: class.Queue, Handler: class.Handler, Ejected: h.since, Trial: h.rejoined})
		}
	}
	slices.SortFunc(next.Failures, func(a, b fleet.Failure) int {
		return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Handler, b.Handler))
	})
	if !slices.Equal(next.Failures, c.status.Failures) || !slices.Equal(next.Suspects, c.status.Suspects) {
		c.status = &next
	}
}
