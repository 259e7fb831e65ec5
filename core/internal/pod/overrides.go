package pod

import (
	"maps"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// heldOverrides holds the overrides that the event loop has put into effect (R54).
type heldOverrides struct {
	source  *records.Maintenance
	nextEnd clock.Micros
	groups  map[string]semaphore.Override
}

// checkOverrides applies the overrides after the pod has read them, and after one has expired.
func (pod *Pod) checkOverrides(now clock.Reading) {
	source, old := pod.shared.maintenance.Load(), pod.overrides
	if source == nil || source == old.source && now.Store < old.nextEnd {
		return
	}

	list := source.Overrides
	groups := map[string]semaphore.Override{}
	for i := range list {
		if name := list[i].Group; name != "" {
			groups[name] = list.OfGroup(name, now.Store)
		}
	}
	pod.overrides = heldOverrides{source: source, nextEnd: list.NextEnd(now.Store), groups: groups}

	if !maps.Equal(groups, old.groups) {
		pod.lanes.SetOverrides(groups)
		pod.slots.SetOverrides(groups)
	}
	for _, queue := range pod.opts.Queues {
		override := list.OfQueue(queue, now.Store)
		pod.slots.SetRate(queue, override)
		pod.admission.SetQueueRate(queue, !override.Rate.IsZero())
	}
	pod.shared.obeyedOverrides.Store(source.OverridesVersion)
}

// groupOnHold reports whether a job's group is on hold. Any goroutine may call it.
func (pod *Pod) groupOnHold(spec *jobdef.Spec, now clock.Micros) bool {
	maintenance := pod.shared.maintenance.Load()
	return maintenance != nil && len(maintenance.Overrides) > 0 && maintenance.Overrides.OfGroup(spec.Group, now).Hold
}
