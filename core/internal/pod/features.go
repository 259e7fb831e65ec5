package pod

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// hasHandler reports whether the pod has a handler, and the features with which its name is qualified.
func (pod *Pod) hasHandler(name string) bool {
	handler, needs := jobdef.SplitHandler(name)
	return pod.handlers[handler] != nil && jobdef.CheckFeatures(needs) == nil
}

// unsupportedHeads returns the tasks that need a feature that this pod lacks, and that the later
// tasks of their groups must not pass.
func (r *dueReader) unsupportedHeads(recs []storetype.Record) []step.LaneEntry {
	return slices.DeleteFunc(r.laneEntries(recs), func(entry step.LaneEntry) bool {
		_, needs := jobdef.SplitHandler(entry.Handler)
		return entry.Stray || jobdef.CheckFeatures(needs) == nil || !r.pod.waitsForOtherPod(&entry)
	})
}

// awaitNewerPod returns such tasks to the heads of their lanes, which would otherwise skip them like
// corrupt records.
func (pod *Pod) awaitNewerPod(heads []step.LaneEntry, now clock.Reading) {
	for i := range heads {
		entry := &heads[i]
		t := pod.lanes.turns[entry.Key]
		if t == nil || t.stage != stageLoading || entry.Lane() != t.lane.id {
			continue
		}
		again := newWaitingTask(entry, now.Store)
		again.ready = max(again.ready, now.Store+runningHeadPoll)
		if entry.At != t.task.at { // the task was rescheduled, so a read must find its place
			t.lane.rewind(entry.At)
			again = nil
		}
		pod.endTurn(t, again, now)
		if t.job != nil {
			pod.forget(t.job)
		}
	}
}
