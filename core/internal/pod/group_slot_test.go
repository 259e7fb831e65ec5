package pod

import (
	"testing"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/storetype"
)

// A job whose limit was edited cannot use its slot, so it must keep its protection from starvation (R40).
func TestMissedSlotIsForgottenOnlyWhenASlotIsUsed(t *testing.T) {
	groups := newHeldGroups()
	job := &heldJob{rec: storetype.Record{Key: "job/export"}, spec: &jobdef.Spec{Job: jobdef.Job{Group: "db"}}, group: groups.open("db")}
	slot := &groupSlot{job: job, request: semaphore.Request{Limits: semaphore.Limits{Limit: 2}}}
	job.group.slots = append(job.group.slots, slot)
	groups.noteMissedSlot(slot)
	groups.extendTimeout(job, 0)

	if groups.useReservedSlot(job, &semaphore.Request{Limits: semaphore.Limits{Limit: 1}}) || groups.keepTimeout(job, slotResource) == 0 {
		t.Error("a slot with another limit counts as used")
	}
	if !groups.useReservedSlot(job, &semaphore.Request{Limits: semaphore.Limits{Limit: 2}}) || groups.keepTimeout(job, slotResource) != 0 {
		t.Error("a slot with the same limit does not count as used")
	}
}
