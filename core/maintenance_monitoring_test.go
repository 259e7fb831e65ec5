package core_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// startMonitoredFleet returns a fleet with a heartbeat job and two ordinary jobs,
// each of which fires every 10 seconds.
func startMonitoredFleet(t *testing.T) *teamFleet {
	t.Helper()
	f := startTeamFleet(t, nil)
	for _, id := range []string{"belfry:heartbeat", "belfry:other", "tick"} {
		f.check(f.Put(t.Context(), teamJob(id, core.Every(10*time.Second), "")))
	}
	return f
}

// wantStarts waits for a change to take effect, and checks the starts of the following minute.
func (f *teamFleet) wantStarts(heartbeats, others int) {
	f.t.Helper()
	<-time.After(12 * time.Second)
	n := countByJob(f.during(time.Minute))
	if n["belfry:heartbeat"] != heartbeats || n["tick"] != others || n["belfry:other"] != others {
		f.t.Fatalf("the starts are %v, want %d heartbeats and %d of each other job", n, heartbeats, others)
	}
}

func TestHeartbeatJobContinuesUnlessTheHoldIsStrict(t *testing.T) {
	for _, queue := range []string{"", core.DefaultQueue} {
		bubble.Test(t, func(t *testing.T) {
			f := startMonitoredFleet(t)
			f.check(f.Hold(t.Context(), admintype.Hold{Queue: queue, Reason: "upgrade"}))
			f.wantStarts(6, 0)
			f.check(f.Hold(t.Context(), admintype.Hold{Queue: queue, Reason: "upgrade", Strict: true}))
			f.wantStarts(0, 0)
			f.check(f.Hold(t.Context(), admintype.Hold{Queue: queue, Reason: "upgrade"}))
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
		f.check(f.Hold(t.Context(), admintype.Hold{Reason: "upgrade"}))
		f.check(f.Hold(t.Context(), admintype.Hold{Queue: core.DefaultQueue, Reason: "repair", Strict: true}))
		f.wantStarts(0, 0)
	})
}

func TestHoldOfAnOlderVersionIsStrict(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		old := core.Record{Key: "maintenance", State: []byte(`{"f":1,"v":{"holds":[{"reason":"upgrade"}],"cordons":null}}`)}
		applied, err := c.Store.Apply(t.Context(), []core.Op{{Old: core.Record{Key: old.Key}, New: old}})
		c.Must(err)
		c.Must(applied.Results[0].Err)
		m, err := admin.New(c.Client()).Maintenance(t.Context())
		c.Must(err)
		if len(m.Holds) != 1 || !m.Holds[0].Strict {
			t.Errorf("the holds are %+v", m.Holds)
		}
	})
}

func TestScopedTokenCannotStoreMonitoringJobs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startTeamFleet(t, nil)
		heartbeat := teamJob("belfry:heartbeat", core.Manual(), "")
		editor := core.WithActor(admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleEditor}}), "ops")
		f.check(f.Put(editor, heartbeat))
		heartbeat.Timeout = time.Minute
		for _, grant := range []admintype.Grant{
			{Role: admintype.RoleEditor, Queues: []string{core.DefaultQueue}},
			{Role: admintype.RoleEditor, Handlers: []string{"work", "belfry:notify:a"}},
			{Role: admintype.RoleAdmin, Prefixes: []string{"belfry"}},
		} {
			ctx := admin.WithAccess(t.Context(), admin.Access{grant})
			f.check(f.Put(ctx, teamJob("belfry-team", core.Manual(), "")))
			errs := map[string]error{
				"put":    f.Put(ctx, heartbeat),
				"create": f.Create(ctx, teamJob("belfry:notify:work:1", core.At(time.Now().Add(time.Hour)), "")),
			}
			_, errs["run with"] = f.RunWith(ctx, "belfry:heartbeat", core.JSON(1))
			_, errs["enqueue"] = f.Enqueue(ctx, core.Task{Handler: "belfry:notify:a"})
			_, errs["debounce"] = f.Enqueue(ctx, core.Task{Handler: "belfry:notify:a", ID: "1", Debounce: time.Second})
			for path, err := range errs {
				if !errors.Is(err, core.ErrForbidden) || !strings.Contains(err.Error(), "reserved for monitoring") {
					t.Errorf("%s with %+v: %v", path, grant, err)
				}
			}
		}
	})
}

func TestOnlyDeliveriesNamedAfterTheirHandlerAreMonitoringJobs(t *testing.T) {
	for id, want := range map[string]bool{"belfry:notify:work:1": true, "belfry:notify:1": false, "belfry:notify:page:1": false, "belfry:notify": false} {
		if teamJob(id, core.At(time.Now()), "").IsMonitoring() != want {
			t.Errorf("%s: want %v", id, want)
		}
	}
}

func TestReplacedHoldKeepsItsStart(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		s := c.Client()
		c.Must(admin.New(s).Hold(t.Context(), admintype.Hold{Reason: "upgrade", Strict: true}))
		<-time.After(time.Minute)
		c.Must(admin.New(s).Hold(t.Context(), admintype.Hold{Reason: "extended"}))
		m, err := admin.New(s).Maintenance(t.Context())
		c.Must(err)
		if len(m.Holds) != 1 || m.Holds[0].Strict || time.Since(m.Holds[0].Since).Round(time.Second) != time.Minute {
			t.Errorf("the holds are %+v", m.Holds)
		}
	})
}

func TestFinishingCoversTheRunsThatAreHeldBack(t *testing.T) {
	for _, c := range []struct {
		id           string
		strict, want bool
	}{
		{"ordinary", false, true},
		{"belfry:heartbeat", false, false},
		{"belfry:heartbeat", true, true},
		{"belfry:notify:work:1", false, false},
		{"belfry:notify:work:1", true, true},
	} {
		bubble.Test(t, func(t *testing.T) {
			f := startTeamFleet(t, nil)
			finishing := func() bool {
				pods, err := f.Pods(t.Context())
				f.check(err)
				return slices.ContainsFunc(pods, func(p core.Pod) bool { return len(p.Finishing) > 0 })
			}
			job := teamJob(c.id, core.At(time.Now().Add(time.Second)), "")
			job.Labels = map[string]string{"does": "wait"}
			f.check(f.Put(t.Context(), job))
			<-time.After(3 * time.Second)
			f.check(f.Hold(t.Context(), admintype.Hold{Reason: "upgrade", Strict: c.strict}))
			<-time.After(3 * time.Second)
			if finishing() != c.want {
				t.Errorf("%+v: wrong while the job runs", c)
			}
			<-time.After(10 * time.Second)
			if finishing() {
				t.Errorf("%+v: still finishing after the run", c)
			}
		})
	}
}
