package bench

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestMissingByCause(t *testing.T) {
	t.Parallel()
	at := func(second int64) core.Trigger { return core.Trigger{Fire: time.Unix(second, 0)} }
	job := core.JobStatus{
		Recent: []core.Outcome{
			{Trigger: at(1), Kind: core.Lost},
			{Trigger: at(2), Through: at(4).Fire, Kind: core.SkippedOverlap},
			{Trigger: at(5), Kind: core.SkippedMisfire},
			{Trigger: at(6), Kind: core.Succeeded},
		},
		Pending: []core.RunStatus{{Trigger: at(8)}},
		Next:    at(9).Fire,
	}
	for second, want := range map[int64]MissingByCause{
		1: {Lost: 1}, 2: {SkippedOverlap: 1}, 4: {SkippedOverlap: 1}, 5: {SkippedMisfire: 1},
		6: {Unexplained: 1}, 7: {Unexplained: 1}, 8: {Pending: 1}, 9: {Pending: 1},
	} {
		var got MissingByCause
		if got.add(&job, at(second).Fire); got != want {
			t.Errorf("fire time %d: got %+v, want %+v", second, got, want)
		}
	}
}

// TestRelease_OverloadIsAccountedFor checks that every missing trigger has a known cause. It overloads one
// slot with four jobs that each take most of their interval.
func TestRelease_OverloadIsAccountedFor(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "runs a benchmark with pod processes")
	w := Workload{Pods: 1, Jobs: 4, Concurrency: 1, Every: 500 * time.Millisecond, Handler: 450 * time.Millisecond, Window: time.Second}
	rep, err := Run(t.Context(), configForTest("memory"), w)
	if err != nil {
		t.Fatal(err)
	}
	c := rep.MissingByCause
	if c == nil || c.Unexplained != 0 || c.SkippedOverlap+c.SkippedMisfire+c.Lost+c.Pending != rep.Triggers.Missing {
		t.Errorf("%d triggers are missing; causes: %+v", rep.Triggers.Missing, c)
	}
}
