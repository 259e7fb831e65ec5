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

func (h *heldOverrides) limitsOf(spec *jobdef.Spec) semaphore.Limits {
	return h.groups[spec.Group].LimitsOf(&spec.Job)
}

// limitOf returns the limit that a slot imposes on its group. A running task follows the overrides, so
// that a higher limit does not have to wait for its end.
func (h *heldOverrides) limitOf(slot *groupSlot) int {
	if slot.run == nil {
		return slot.request.Limit
	}
	return h.limitsOf(slot.run.spec).Limit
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
		for name, group := range pod.groups.byName {
			if groups[name] != old.groups[name] {
				pod.renewRequests(group)
			}
		}
	}
	for _, rate := range pod.queueRates {
		pod.setQueueRate(rate, list.OfQueue(rate.queue, now.Store))
	}
	pod.shared.obeyedOverrides.Store(source.OverridesVersion)
}

// renewRequests gives a group's requests their new limits. It replaces each request, so that the answer
// to a write in flight does not count for it. Slots that were granted under the old limits match no
// request any more, so they start nothing.
func (pod *Pod) renewRequests(group *heldGroup) {
	for job, old := range group.requests {
		request := *old
		request.Limits = pod.overrides.limitsOf(job.spec)
		request.sent = false
		group.requests[job] = &request
	}
	group.releaseSlots((*groupSlot).spare)
	pod.groups.wake(group.name)
}

// groupOnHold reports whether a job's group is on hold. Any goroutine may call it.
func (pod *Pod) groupOnHold(spec *jobdef.Spec, now clock.Micros) bool {
	maintenance := pod.shared.maintenance.Load()
	return maintenance != nil && len(maintenance.Overrides) > 0 && maintenance.Overrides.OfGroup(spec.Group, now).Hold
}
