package core_test

import (
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestJobsAreManagedFromAnywhere(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{}, nil)
		cl, ctx := c.Client(), t.Context()
		job := core.Job{ID: "tick", Handler: "work", Schedule: core.Every(time.Second)}
		if err := cl.Create(ctx, job); err != nil {
			t.Fatal(err)
		}
		if err := cl.Create(ctx, job); !errors.Is(err, core.ErrExists) {
			t.Errorf("created twice: %v", err)
		}
		version := c.Job("tick").Version
		if err := cl.Put(ctx, job); err != nil || c.Job("tick").Version != version {
			t.Errorf("the same definition changed the record: %v", err)
		}
		time.Sleep(3500 * time.Millisecond)
		if err := cl.Pause(ctx, "tick", "freeze", time.Time{}); err != nil {
			t.Fatal(err)
		}
		n := len(c.Ran("tick"))
		time.Sleep(3 * time.Second)
		if len(c.Ran("tick")) != n || c.Job("tick").Paused.Reason != "freeze" {
			t.Errorf("it fired %d times while paused", len(c.Ran("tick"))-n)
		}
		trigger, err := cl.RunNow(ctx, "tick")
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(500 * time.Millisecond)
		if r := c.Ran("tick"); len(r) != n+1 || r[n].Trigger != trigger || r[n].Cause != core.CauseManual {
			t.Errorf("run now made %v, wanted %v", r[n:], trigger)
		}
		past := time.Now().Add(-time.Hour).Truncate(time.Second)
		if k, err := cl.Backfill(ctx, "tick", past, past.Add(10*time.Second)); k != 10 || err != nil {
			t.Errorf("backfill: %d, %v", k, err)
		}
		time.Sleep(5 * time.Second)
		if r := c.Ran("tick"); len(r) != n+11 || !r[n+1].Nominal.Equal(past) {
			t.Errorf("the backfill ran %d times", len(r)-n-1)
		}
		if err := cl.Resume(ctx, "tick"); err != nil {
			t.Fatal(err)
		}
		err = cl.Edit(ctx, "tick", func(j *core.Job) error {
			j.Schedule = core.Every(time.Hour)
			return nil
		})
		if err != nil || c.Job("tick").Schedule != core.Every(time.Hour) {
			t.Errorf("edit: %v", err)
		}
		if err := cl.Delete(ctx, "tick"); err != nil {
			t.Fatal(err)
		}
		if _, err := cl.Job(ctx, "tick"); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("after the deletion: %v", err)
		}
		p.Stop()
		c.Running.Wait()
	})
}
