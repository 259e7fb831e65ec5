package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestHigherLimitDoesNotWaitForRunningTasks(t *testing.T) {
	for _, own := range []int{1, 4} {
		clustertest.WithDistantPods(t, 3, 4, func(t *testing.T, c *clustertest.Cluster) {
			c.EnqueueBacklog(30, time.Minute, core.Task{Group: "acme", GroupLimit: own})
			c.EnqueueBacklog(5, time.Minute, core.Task{Group: "ordered", Ordered: true})
			time.Sleep(5 * time.Second)
			c.Override(core.Override{Group: "acme", Limit: 10, Until: time.Now().Add(30 * time.Second)})
			c.Override(core.Override{Group: "ordered", Limit: 10})
			time.Sleep(1800 * time.Millisecond)
			if n := len(c.Ran("")); n != 10+1 {
				t.Errorf("%d tasks have started under the higher limit", n)
			}
			if starts := c.StartsDuring(90 * time.Second); starts["acme"] != own || starts["ordered"] != 1 {
				t.Errorf("starts after its end: %v", starts)
			}
		})
	}
}

func TestEndOfHoldKeepsLowerLimit(t *testing.T) {
	clustertest.WithDistantPods(t, 3, 4, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueBacklog(500, time.Second, core.Task{Group: "acme", GroupLimit: 12})
		time.Sleep(3 * time.Second)
		c.Override(core.Override{Group: "acme", Limit: 2})
		c.Override(core.Override{Group: "acme", Hold: true})
		c.EnqueueBacklog(24, time.Second, core.Task{Group: "rival", GroupLimit: 12})
		if starts := c.StartsDuring(5 * time.Second); starts["acme"] != 0 || starts["rival"] != 24 {
			t.Errorf("starts during the hold: %v", starts)
		}
		c.Must(c.Client().ClearOverride(t.Context(), core.OverrideFilter{Group: "acme", Hold: true}))
		if starts := c.StartsDuring(5 * time.Second); starts["acme"] != 10 {
			t.Errorf("starts after the hold: %v", starts)
		}
	})
}

func TestGroupHoldStopsRetriesAndJobs(t *testing.T) {
	failOnce := func(_ context.Context, run core.Run) error {
		if run.Attempt == 1 && run.Job != "job" {
			return core.RetryAfter(errors.New("busy"), 5*time.Second)
		}
		return nil
	}
	clustertest.WithPods(t, 2, failOnce, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueMany(3, core.Task{Group: "acme"})
		c.Put(core.Job{ID: "job", Handler: "work", Group: "acme", Schedule: core.At(time.Now().Add(5 * time.Second))})
		time.Sleep(time.Second)
		c.Override(core.Override{Group: "acme", Hold: true, Until: time.Now().Add(5 * time.Minute)})
		if n := c.StartsDuring(299 * time.Second)[""]; n != 0 {
			t.Errorf("%d attempts started during the hold", n)
		}
		if n := c.StartsDuring(3 * time.Second)[""]; n != 4 {
			t.Errorf("%d attempts started after the hold, want 4", n)
		}
	})
}

func TestHeavy_OwnRateAppliesAgainAfterOverride(t *testing.T) {
	clustertest.WithDistantPods(t, 2, 8, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueBacklog(100, 0, core.Task{Group: "daily", GroupRate: core.Rate{Starts: 5, Per: 24 * time.Hour}})
		c.EnqueueBacklog(1200, 0, core.Task{Group: "fast", GroupRate: core.Rate{Starts: 50, Per: time.Second}})
		time.Sleep(500 * time.Millisecond)
		until := time.Now().Add(5 * time.Second)
		c.Override(core.Override{Group: "daily", Rate: core.Rate{Starts: 2, Per: time.Second}, Until: until})
		c.Override(core.Override{Group: "fast", Rate: core.Rate{Starts: 1, Per: time.Hour}, Until: until})
		if starts := c.StartsDuring(time.Until(until)); starts["daily"] != 10 || starts["fast"] != 0 {
			t.Errorf("starts under the overrides: %v", starts)
		}
		if starts := c.StartsDuring(20 * time.Second); starts["daily"] != 0 || starts["fast"] < 900 {
			t.Errorf("starts under the tasks' own rates: %v", starts)
		}
	})
}

func TestHigherGroupRateIsReached(t *testing.T) {
	clustertest.WithDistantPods(t, 2, 32, func(t *testing.T, c *clustertest.Cluster) {
		c.Override(core.Override{Group: "acme", Rate: core.Rate{Starts: 300, Per: time.Second}})
		c.EnqueueBacklog(1000, 0, core.Task{Group: "acme", GroupRate: core.Rate{Starts: 2, Per: time.Second}})
		if n := c.StartsDuring(3 * time.Second)["acme"]; n < 800 {
			t.Errorf("%d tasks started in 3 s", n)
		}
	})
}

func TestLowerGroupRateAllowsNoBurst(t *testing.T) {
	clustertest.WithDistantPods(t, 2, 8, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueBacklog(50, 0, core.Task{Group: "acme", GroupRate: core.Rate{Starts: 10, Per: time.Minute}})
		for _, starts := range []int{8, 5, 3} {
			time.Sleep(5 * time.Second)
			c.Override(core.Override{Group: "acme", Rate: core.Rate{Starts: starts, Per: time.Minute}})
		}
		time.Sleep(time.Minute)
		if n := len(c.Ran("")); n != 10+3 {
			t.Errorf("%d tasks ran", n)
		}
	})
}

func TestTemporaryRateSuspendsLastingOne(t *testing.T) {
	clustertest.WithDistantPods(t, 2, 8, func(t *testing.T, c *clustertest.Cluster) {
		throttle := func() {
			c.Override(core.Override{Queue: core.DefaultQueue, Rate: core.Rate{Starts: 2, Per: time.Second}, Until: time.Now().Add(6 * time.Second)})
		}
		want := func(when string, least, most int) {
			if n := c.StartsDuring(5 * time.Second)[""]; n < least || n > most {
				t.Errorf("%d tasks started %s", n, when)
			}
		}
		c.SetQueueRate(20, time.Second)
		c.EnqueueBacklog(500, 0, core.Task{})
		throttle()
		throttle()
		c.SetQueueRate(20, time.Second)
		want("after a program has repeated the lasting rate", 5, 10)
		time.Sleep(time.Second)
		want("after the expiry", 70, 100)
		throttle()
		c.Must(c.Client().ClearOverride(t.Context(), core.OverrideFilter{Queue: core.DefaultQueue}))
		want("after the throttle was cleared", 70, 100)
		throttle()
		c.SetQueueRate(10, time.Second)
		want("after a program has changed the lasting rate", 5, 10)
		time.Sleep(time.Second)
		want("under the new lasting rate", 30, 50)
	})
}

func TestQueueDoesNotPauseAfterTemporaryHigherRate(t *testing.T) {
	clustertest.WithDistantPods(t, 2, 8, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueBacklog(1000, 0, core.Task{At: time.Now().Add(time.Second)})
		c.SetQueueRate(60, time.Minute)
		c.Override(core.Override{Queue: core.DefaultQueue, Rate: core.Rate{Starts: 6000, Per: time.Minute}, Until: time.Now().Add(5 * time.Second)})
		time.Sleep(6 * time.Second)
		if n := c.StartsDuring(20 * time.Second)[""]; n < 18 || n > 21 {
			t.Errorf("%d tasks started in 20 s", n)
		}
	})
}

func TestGroupRateRemembersStartsAcrossShorterWindow(t *testing.T) {
	clustertest.WithDistantPods(t, 2, 8, func(t *testing.T, c *clustertest.Cluster) {
		lasting, short := core.Rate{Starts: 50, Per: time.Minute}, core.Rate{Starts: 1, Per: time.Second}
		for _, group := range []string{"expired", "replaced"} {
			c.Override(core.Override{Group: group, Rate: lasting})
			c.EnqueueBacklog(200, 0, core.Task{Group: group, GroupLimit: 10})
		}
		time.Sleep(3 * time.Second)
		c.Override(core.Override{Group: "expired", Rate: short, Until: time.Now().Add(5 * time.Second)})
		c.Override(core.Override{Group: "replaced", Rate: short})
		time.Sleep(5 * time.Second)
		c.Override(core.Override{Group: "replaced", Rate: lasting})
		time.Sleep(time.Second)
		if starts := c.StartsDuring(45 * time.Second); len(starts) > 0 {
			t.Errorf("starts in the full window: %v", starts)
		}
		if starts := c.StartsDuring(30 * time.Second); starts["expired"] != 50 || starts["replaced"] != 50 {
			t.Errorf("starts in the next window: %v", starts)
		}
	})
}

func TestSuspendedGroupRateGoesOnCounting(t *testing.T) {
	clustertest.WithDistantPods(t, 2, 8, func(t *testing.T, c *clustertest.Cluster) {
		for group, tasks := range map[string]int{"busy": 50, "idle": 10} {
			c.Override(core.Override{Group: group, Rate: core.Rate{Starts: 10, Per: time.Minute}})
			c.Override(core.Override{Group: group, Rate: core.Rate{Starts: 2, Per: time.Second}, Until: time.Now().Add(10 * time.Second)})
			c.EnqueueBacklog(tasks, 0, core.Task{Group: group, GroupLimit: 10, At: time.Now().Add(time.Second)})
		}
		time.Sleep(10 * time.Second)
		c.EnqueueBacklog(20, 0, core.Task{Group: "idle", GroupLimit: 10})
		if starts := c.StartsDuring(45 * time.Second); len(starts) > 0 {
			t.Errorf("starts in the full window: %v", starts)
		}
		if starts := c.StartsDuring(30 * time.Second); starts["busy"] != 10 || starts["idle"] != 10 {
			t.Errorf("starts in the next window: %v", starts)
		}
	})
}

func TestHoldIsNotShortened(t *testing.T) {
	c := clustertest.New(t)
	for i, step := range []struct {
		until time.Time
		want  error
	}{
		{time.Now().Add(2 * time.Hour), nil},
		{time.Now().Add(time.Hour), core.ErrExists},
		{time.Time{}, nil},
		{time.Now().Add(3 * time.Hour), core.ErrExists},
		{time.Time{}, nil},
	} {
		if _, err := c.Client().SetOverride(t.Context(), core.Override{Group: "acme", Hold: true, Until: step.until}); !errors.Is(err, step.want) {
			t.Errorf("step %d: %v", i, err)
		}
	}
}

func TestHeldBacklogHasNoDrainTime(t *testing.T) {
	clustertest.WithDistantPods(t, 2, 8, func(t *testing.T, c *clustertest.Cluster) {
		drains := func() bool {
			queues, err := c.Client().Queues(t.Context())
			c.Must(err)
			_, known := queues[0].DrainTime()
			return known
		}
		c.EnqueueBacklog(500, time.Second, core.Task{})
		time.Sleep(15 * time.Second)
		if !drains() {
			t.Error("a shrinking backlog has no drain time")
		}
		c.Override(core.Override{Group: "acme", Hold: true})
		c.EnqueueBacklog(1, 0, core.Task{Group: "acme"})
		if drains() {
			t.Error("a group on hold has a drain time")
		}
	})
}

// The reader's scope hides the override, but must not change which starts count.
func TestGroupCountsStartsUnderHiddenOverride(t *testing.T) {
	clustertest.WithDistantPods(t, 1, 8, func(t *testing.T, c *clustertest.Cluster) {
		c.Override(core.Override{Group: "acme", Rate: core.Rate{Starts: 3, Per: time.Hour}})
		c.EnqueueBacklog(5, 0, core.Task{Group: "acme"})
		time.Sleep(5 * time.Second)
		ctx := admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleViewer, Prefixes: []string{"team/"}}})
		if group, err := c.Client().Group(ctx, "acme"); err != nil || group.Starts != 3 || len(group.Overrides) > 0 {
			t.Errorf("got %+v, %v", group, err)
		}
	})
}

func TestInvalidOverrides(t *testing.T) {
	s, rate := clustertest.New(t).Client(), core.Rate{Starts: 1, Per: time.Second}
	for _, o := range []core.Override{
		{Rate: rate},
		{Group: "g"},
		{Group: "g", Queue: "q", Rate: rate},
		{Group: "~q", Hold: true},
		{Group: "g", Limit: -1},
		{Group: "g", Limit: 201},
		{Group: "g", Rate: core.Rate{Per: time.Second}},
		{Group: "g", Hold: true, Until: time.Now().Add(-time.Minute)},
		{Group: "g", Hold: true, Reason: strings.Repeat("x", 501)},
		{Queue: "q", Limit: 1},
		{Queue: "q", Hold: true},
		{Queue: "a b", Rate: rate},
	} {
		if _, err := s.SetOverride(t.Context(), o); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%+v: %v", o, err)
		}
	}
	if err := s.ClearOverride(t.Context(), core.OverrideFilter{Group: "g"}); !errors.Is(err, core.ErrNotFound) {
		t.Errorf("ClearOverride: %v", err)
	}
}

func TestFullListOfOverridesRefusesMore(t *testing.T) {
	c := clustertest.New(t)
	s, stored := c.Client(), 0
	for ; stored < 200; stored++ {
		_, err := s.SetOverride(t.Context(), core.Override{Group: fmt.Sprint(stored), Hold: true, Reason: strings.Repeat("x", 500)})
		if errors.Is(err, core.ErrInvalid) && strings.Contains(err.Error(), "clear some") {
			break
		}
		c.Must(err)
	}
	c.Must(s.ClearOverride(t.Context(), core.OverrideFilter{Group: "0"}))
	m, err := admin.New(s).Maintenance(t.Context())
	if err != nil || stored < 100 || stored == 200 || len(m.Overrides) != stored-1 {
		t.Errorf("%d overrides were accepted, and %d are listed: %v", stored, len(m.Overrides), err)
	}
}

func TestOverridesObeyScopes(t *testing.T) {
	c := clustertest.New(t)
	s, rate := c.Client(), core.Rate{Starts: 1, Per: time.Second}
	team := admintype.Grant{Role: admintype.RoleOperator, Prefixes: []string{"team/"}}
	as := func(g admintype.Grant) context.Context {
		return admin.WithAccess(core.WithActor(t.Context(), "token"), admin.Access{g})
	}
	for _, test := range []struct {
		grant    admintype.Grant
		override core.Override
		want     error
	}{
		{team, core.Override{Group: "team/a", Hold: true}, nil},
		{team, core.Override{Group: "other", Hold: true}, core.ErrForbidden},
		{admintype.Grant{Role: admintype.RoleViewer}, core.Override{Group: "other", Hold: true}, core.ErrForbidden},
		{admintype.Grant{Role: admintype.RoleOperator}, core.Override{Group: "other", Limit: 1}, nil},
		{admintype.Grant{Role: admintype.RoleEditor}, core.Override{Queue: "q", Rate: rate}, core.ErrForbidden},
		{admintype.Grant{Role: admintype.RoleAdmin, Queues: []string{"q"}}, core.Override{Queue: "q", Rate: rate}, nil},
	} {
		if _, err := s.SetOverride(as(test.grant), test.override); !errors.Is(err, test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
	if err := s.ClearOverride(as(team), core.OverrideFilter{Group: "other"}); !errors.Is(err, core.ErrForbidden) {
		t.Errorf("ClearOverride: %v", err)
	}

	m, err := admin.New(s).Maintenance(as(team))
	c.Must(err)
	if len(m.Overrides) != 2 || m.Overrides[0].Queue != "q" || m.Overrides[1].Group != "team/a" {
		t.Errorf("visible overrides: %+v", m.Overrides)
	}
	var log []string
	for entry, err := range admin.New(s).Audit(as(team), admintype.AuditQuery{}) {
		c.Must(err)
		log = append(log, strings.Join([]string{entry.Kind, entry.Name, entry.Did, entry.Detail}, " "))
	}
	if got := strings.Join(log, "; "); got != "queue q overridden rate 1/1s; group team/a overridden hold" {
		t.Errorf("visible audit entries: %s", got)
	}
}
