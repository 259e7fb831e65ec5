package faults_test

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// TestCount verifies that count detects job records whose counters do not add up.
func TestCount(t *testing.T) {
	from := time.Unix(1_800_000_000, 0).UTC()
	const fires = 10
	for _, tc := range []struct {
		name        string
		counts      core.Counts
		executed    int
		weak        bool
		unaccounted int
	}{
		{name: "all succeeded", counts: core.Counts{Fires: 10, Succeeded: 10}, executed: 10},
		{name: "lost before and after the execution was logged", counts: core.Counts{Fires: 10, Succeeded: 7, Lost: 2, SkippedOverlap: 1}, executed: 8},
		{name: "a fire time is missing", counts: core.Counts{Fires: 9, Succeeded: 9}, executed: 9, unaccounted: 1},
		{name: "one extra fire time", counts: core.Counts{Fires: 11, Succeeded: 11}, executed: 11, unaccounted: 1},
		{name: "an outcome is missing", counts: core.Counts{Fires: 10, Succeeded: 9}, executed: 9, unaccounted: 1},
		{name: "a run that never ended", counts: core.Counts{Fires: 10, Succeeded: 9, Pending: 1}, executed: 10, unaccounted: 2},
		{name: "a success without an execution", counts: core.Counts{Fires: 10, Succeeded: 10}, executed: 9, unaccounted: 1},
		{name: "an execution without an outcome", counts: core.Counts{Fires: 10, Succeeded: 8, SkippedMisfire: 2}, executed: 9, unaccounted: 1},
		{name: "an outcome that the server lost", counts: core.Counts{Fires: 10, Succeeded: 8, SkippedMisfire: 2}, executed: 9, weak: true},
		{name: "a handler that failed", counts: core.Counts{Fires: 10, Succeeded: 9, Failed: 1}, executed: 9, unaccounted: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := &testEnv{fault: &fault{losesWrites: tc.weak}, t: t, end: from.Add(5*time.Second - recoveryTime)}
			js := core.JobStatus{ID: "j", Schedule: core.Every(time.Second), NotBefore: from, NotAfter: from.Add((fires - 1) * time.Second), Counts: tc.counts}
			started := map[time.Time]time.Time{}
			for i := range tc.executed {
				f := from.Add(time.Duration(i) * time.Second)
				started[f] = f
			}
			var r result
			s.count(&r, &js, started)
			if r.fires != fires || r.unaccounted != tc.unaccounted {
				t.Errorf("%d fire times, %d unaccounted for; want %d and %d", r.fires, r.unaccounted, fires, tc.unaccounted)
			}
			if want := max(0, fires-tc.executed); r.settled != 4 || len(r.absent) != want {
				t.Errorf("%v absent of %d, want %d of 4", r.absent, r.settled, want)
			}
		})
	}
}
