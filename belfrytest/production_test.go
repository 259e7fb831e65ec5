package belfrytest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/belfrytest"
	"github.com/belfry-io/belfry/core"
)

const day = 24 * time.Hour

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// requireKinds checks that there are n outcomes and that all have the given kind.
func requireKinds(t *testing.T, outcomes []core.Outcome, n int, kind core.OutcomeKind) {
	t.Helper()
	if len(outcomes) != n {
		t.Fatalf("%d outcomes, want %d", len(outcomes), n)
	}
	for i := range outcomes {
		if outcomes[i].Kind != kind {
			t.Fatalf("outcome %d is not %v: %+v", i, kind, outcomes[i])
		}
	}
}

// requireStored checks whether a job is in the store.
func requireStored(t *testing.T, c *belfrytest.Cluster, id string, want bool) {
	t.Helper()
	if _, err := c.Scheduler.Job(t.Context(), id); (err == nil) != want || err != nil && !errors.Is(err, core.ErrNotFound) {
		t.Fatalf("job %s at %v: %v, want stored=%v", id, time.Now().UTC(), err, want)
	}
}

var yearly = core.Job{ID: "greet", Schedule: core.Cron("0 0 1 12 *", "UTC"), Payload: core.JSON("ann")}

// TestJobsPutAtStartup checks that the jobs of the register function run, and that they are put only
// once although the cluster restarts its pods.
func TestJobsPutAtStartup(t *testing.T) {
	t.Parallel()
	startup := func(s *core.Scheduler) {
		work(s)
		for _, job := range []core.Job{
			{ID: "daily", Handler: "greet", Payload: core.JSON("ann"), Schedule: core.Cron("0 9 * * *", "UTC"), Queue: "mail"},
			{ID: "soon", Handler: "greet", Payload: core.JSON("bob"), Schedule: core.At(time.Now().Add(10 * time.Hour))},
		} {
			if err := s.Put(context.Background(), job); err != nil {
				t.Error(err)
			}
		}
	}
	belfrytest.Run(t, startup, func(t *testing.T, c *belfrytest.Cluster) {
		if due := c.Scheduled(day); len(due) != 2 {
			t.Errorf("scheduled: %v", due)
		}
		c.Advance(3 * day)
		must(t, c.Scheduler.Delete(t.Context(), "daily"))
		c.Advance(10 * day)
		requireKinds(t, c.Outcomes("daily"), 3, core.Succeeded)
		requireKinds(t, c.Outcomes("soon"), 1, core.Succeeded)
		requireStored(t, c, "daily", false)
		requireStored(t, c, "soon", false)
	})
}

func TestHeavy_OutcomesIncludeRunWith(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		const runs = 5000
		c.Put(yearly)
		var last core.Trigger
		for range runs {
			var err error
			last, err = c.Scheduler.RunWith(t.Context(), "greet", core.JSON("bob"))
			must(t, err)
		}
		c.Advance(time.Minute)
		requireKinds(t, c.Outcomes("greet"), runs, core.Succeeded)
		requireKinds(t, c.Outcomes(last.Job), 1, core.Succeeded)
		requireKinds(t, c.Outcomes("gree"), 0, core.Succeeded)
		c.Advance(8 * day)
		requireStored(t, c, last.Job, false)
		requireKinds(t, c.Outcomes("greet"), runs, core.Succeeded)
	})
}

func TestOneOffExpires(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		id := c.Once(core.Job{Handler: "fail"}).Job
		c.Advance(7*day - time.Minute)
		requireStored(t, c, id, true)
		c.Advance(2 * time.Minute)
		requireStored(t, c, id, false)
	})
}

// TestDeletedJobNeedsNoHandler checks that removing a tombstone does not fail the test.
func TestDeletedJobNeedsNoHandler(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		c.Put(core.Job{ID: "unknown", Schedule: core.Every(time.Hour), Queue: "other"})
		must(t, c.Scheduler.Delete(t.Context(), "unknown"))
		c.Advance(30 * day)
		requireKinds(t, c.Outcomes("unknown"), 0, core.Succeeded)
	})
}

// TestNewQueueInterruptsNothing uses a new queue during a long run.
func TestNewQueueInterruptsNothing(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		c.Put(core.Job{ID: "sleep", Schedule: core.At(time.Now().Add(time.Second))})
		c.Advance(time.Minute)
		if o := c.Once(core.Job{Handler: "greet", Payload: core.JSON("ann"), Queue: "mail"}); o.Kind != core.Succeeded {
			t.Errorf("in the new queue: %+v", o)
		}
		c.Advance(time.Hour)
		requireKinds(t, c.Outcomes("sleep"), 1, core.Succeeded)
	})
}

func TestOutcomesIncludeCancellations(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		soon := core.At(time.Now().Add(time.Second))
		c.Put(core.Job{ID: "fail", Schedule: soon, Retry: core.Retry{Max: 1, Delay: time.Hour}}, core.Job{ID: "sleep", Schedule: soon})
		c.Advance(time.Minute)
		for _, id := range []string{"fail", "sleep"} { // a waiting run and an active run
			must(t, c.Scheduler.Cancel(t.Context(), core.Trigger{Job: id, Fire: time.Now().Add(time.Second - time.Minute)}, "not needed"))
		}
		c.Advance(8 * day)
		requireKinds(t, c.Outcomes("fail"), 1, core.Cancelled)
		requireKinds(t, c.Outcomes("sleep"), 1, core.Cancelled)
	})
}

// TestOutcomesOutlastTheHistory cancels more runs than the job's history holds.
func TestOutcomesOutlastTheHistory(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		c.Put(yearly)
		for range core.MaxSlots + 1 {
			run, err := c.Scheduler.RunNow(t.Context(), "greet")
			must(t, err)
			must(t, c.Scheduler.Cancel(t.Context(), run, "not needed"))
		}
		requireKinds(t, c.Outcomes("greet"), core.MaxSlots+1, core.Cancelled)
	})
}

// TestRunsStartPromptly starts runs while the pods are stopped, from the test and from a goroutine.
func TestRunsStartPromptly(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		c.Put(yearly)
		runNow := func() {
			if _, err := c.Scheduler.RunNow(t.Context(), "greet"); err != nil {
				t.Error(err)
			}
		}
		for i := range 3 {
			runNow()
			c.Advance(time.Second)
			requireKinds(t, c.Outcomes("greet"), i+1, core.Succeeded)
			c.Advance(day)
		}
		time.AfterFunc(time.Hour, runNow)
		c.Advance(time.Hour + time.Second)
		requireKinds(t, c.Outcomes("greet"), 4, core.Succeeded)
	})
}
