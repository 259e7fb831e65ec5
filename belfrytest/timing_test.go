package belfrytest_test

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/belfrytest"
	"github.com/belfry-io/belfry/core"
)

func TestUnion(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		c.Advance(time.Hour)
		c.Put(core.Job{ID: "fail", Schedule: core.Union(core.Cron("0 6,12 * * *", "UTC"), core.Every(12*time.Hour))})
		scheduled := c.Scheduled(24 * time.Hour)
		c.Advance(24 * time.Hour)
		if outcomes := c.Outcomes("fail"); len(scheduled) != 3 || len(outcomes) != 3 {
			t.Errorf("want 3 fire times, got %v and the outcomes %v", scheduled, outcomes)
		}
	})
}

func TestAfterCompletion(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		c.Put(core.Job{ID: "sleep", Schedule: core.AfterCompletion(time.Hour)})
		c.Advance(time.Minute)
		if scheduled := c.Scheduled(24 * time.Hour); len(scheduled) != 0 {
			t.Errorf("scheduled during a run: %v", scheduled)
		}
		c.Advance(10 * time.Minute)
		scheduled := c.Scheduled(24 * time.Hour)
		if early := c.Scheduled(time.Minute); len(scheduled) != 1 || len(early) != 0 {
			t.Fatalf("scheduled within a day: %v, within a minute: %v", scheduled, early)
		}
		c.Advance(75 * time.Minute)
		outcomes := c.Outcomes("sleep")
		if len(outcomes) != 2 || !outcomes[1].Fire.Equal(scheduled[0].Fire) {
			t.Errorf("want a second run at %v, got %v", scheduled[0].Fire, outcomes)
		}
	})
}

func TestJoin(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		report := core.Job{ID: "report", Handler: "greet", Payload: core.JSON("ann"), Schedule: core.Manual(), Requires: []string{"a", "b"}}
		c.Put(report)
		for id, expr := range map[string]string{"a": "0 1 * * *", "b": "0 5 * * *"} {
			c.Put(core.Job{ID: id, Handler: "greet", Payload: core.JSON(id), Schedule: core.Cron(expr, "UTC"), OnSuccess: []string{"report"}})
		}
		c.Advance(50 * time.Hour)
		if outcomes := c.Outcomes("report"); len(outcomes) != 2 {
			t.Errorf("want one run for each complete day, got %v", outcomes)
		}
		if o := c.Once(report); o.Kind != core.Succeeded {
			t.Errorf("Once: %v", o)
		}
	})
}
