package core_test

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// startMonitoredFleet returns a fleet with a heartbeat job and two ordinary jobs,
// each of which fires every 10 seconds.
func startMonitoredFleet(t *testing.T) *teamFleet {
	t.Helper()
	f := startTeamFleet(t, nil)
	for _, id := range []string{core.HeartbeatJob, "belfry:other", "tick"} {
		f.check(f.Put(t.Context(), teamJob(id, core.Every(10*time.Second), "")))
	}
	return f
}

// wantStarts waits for a change to take effect, and checks the starts of the following minute.
func (f *teamFleet) wantStarts(heartbeats, others int) {
	f.t.Helper()
	<-time.After(12 * time.Second)
	n := countByJob(f.during(time.Minute))
	if n[core.HeartbeatJob] != heartbeats || n["tick"] != others || n["belfry:other"] != others {
		f.t.Fatalf("the starts are %v, want %d heartbeats and %d of each other job", n, heartbeats, others)
	}
}

func TestHeartbeatJobContinuesUnlessTheHoldIsStrict(t *testing.T) {
	for _, queue := range []string{"", core.DefaultQueue} {
		bubble.Test(t, func(t *testing.T) {
			f := startMonitoredFleet(t)
			<-time.After(500 * time.Millisecond) // no start coincides with the end of a measured minute
			f.check(f.Hold(t.Context(), core.Hold{Queue: queue, Reason: "upgrade"}))
			f.wantStarts(6, 0)
			f.check(f.Hold(t.Context(), core.Hold{Queue: queue, Reason: "upgrade", Strict: true}))
			f.wantStarts(0, 0)
			f.check(f.Hold(t.Context(), core.Hold{Queue: queue, Reason: "upgrade"}))
			f.wantStarts(6, 0)
			f.check(f.Cordon(t.Context(), "a", ""))
			f.wantStarts(6, 0)
			f.check(f.Cordon(t.Context(), "b", ""))
			f.wantStarts(0, 0)
		})
	}
}

func TestStrictHoldPrevailsOverAnother(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startMonitoredFleet(t)
		f.check(f.Hold(t.Context(), core.Hold{Reason: "upgrade"}))
		f.check(f.Hold(t.Context(), core.Hold{Queue: core.DefaultQueue, Reason: "repair", Strict: true}))
		f.wantStarts(0, 0)
	})
}

func TestHoldOfAnOlderVersionIsStrict(t *testing.T) {
	withPods(t, 1, nil, func(t *testing.T, c *cluster) {
		old := core.Record{Key: "maintenance", State: []byte(`{"f":1,"v":{"holds":[{"reason":"upgrade"}],"cordons":null}}`)}
		applied, err := c.store.Apply(t.Context(), []core.Op{{Old: core.Record{Key: old.Key}, New: old}})
		c.must(err)
		c.must(applied.Results[0].Err)
		m, err := c.client().Maintenance(t.Context())
		c.must(err)
		if len(m.Holds) != 1 || !m.Holds[0].Strict {
			t.Errorf("the holds are %+v", m.Holds)
		}
	})
}
