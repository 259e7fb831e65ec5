package step

import (
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A stored task can have the place of a trigger that a reschedule or a retry has replaced.
func TestPlaceOfAReplacedTriggerIsIgnored(t *testing.T) {
	const fire = scriptDay + clock.Minute
	for scheduled, state := range map[clock.Micros]State{
		fire:      {Cursor: fire},
		scriptDay: {Runs: []Run{{Fire: fire, Attempt: 1, Cause: jobtype.CauseManual}}},
	} {
		spec := jobdef.NewSpec(jobdef.Job{ID: "hook~1", Group: "g", Ordered: true, Schedule: jobtype.Schedule(schedule.At(scheduled.Time()))}, 7)
		state.SpecRev = spec.Rev
		state.Place = Place{Fire: scriptDay, Rank: scriptDay, Kind: placeImmediate}
		if due, rank := state.TaskDue(spec), state.Rank(); due != fire || rank != spec.Rev {
			t.Errorf("%+v has the position %s and the rank %d", state, clockText(due), rank)
		}
	}
}
