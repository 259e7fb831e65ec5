package core_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// needMoonPhase makes a job, or an ordered task of the group "hooks", need a feature of a future
// version. It returns the version of the record.
func needMoonPhase(c *clustertest.Cluster, id string) uint64 {
	c.T.Helper()
	corruptRecord(c, id, func(r *core.Record) {
		*r = step.Expand(*r)
		r.Spec = bytes.Replace(r.Spec, []byte(`{"rev"`), []byte(`{"needs":["moon-phase"],"rev"`), 1)
		r.State = bytes.Replace(r.State, []byte("hooks,1,o"), []byte("hooks,1,o,work [needs moon-phase]"), 1)
	})
	return c.Record(id).Version
}

func TestJobWithUnknownFeatureIsLeftAlone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		job := core.Job{ID: "tide", Handler: "work", Schedule: core.Every(time.Second)}
		c.Put(job, core.Job{ID: "plain", Handler: "work", Schedule: core.Every(time.Second), MaxRuns: 10})
		version := needMoonPhase(c, "tide")
		c.Start(core.Options{}, nil)
		time.Sleep(time.Minute)

		client, ctx := c.Client(), t.Context()
		_, runErr := client.RunNow(ctx, "tide")
		for _, err := range []error{runErr, client.Pause(ctx, "tide", "", time.Time{}), client.Edit(ctx, "tide", func(*core.Job) error { return nil })} {
			if !errors.Is(err, core.ErrFormat) || !strings.Contains(err.Error(), "moon-phase") {
				t.Errorf("the error does not name the feature: %v", err)
			}
		}
		for result, err := range client.PutAll(ctx, []core.Job{job}, core.PutOptions{}) {
			if err != nil || result.Kind != core.PutSame {
				t.Errorf("the unchanged definition: %+v, %v", result, err)
			}
		}
		if len(c.Ran("tide")) != 0 || len(c.Ran("plain")) != 10 || c.Record("tide").Version != version {
			t.Errorf("the jobs ran %d and %d times, and the record is %s", len(c.Ran("tide")), len(c.Ran("plain")), c.Record("tide").State)
		}
		if !c.Saw(core.EventUnreadable, func(e core.Event) bool { return strings.Contains(e.Err.Error(), "moon-phase") }) {
			t.Error("the pod did not report the feature")
		}
		c.Must(client.Delete(ctx, "tide"))
	})
}

func TestOrderedTaskWithUnknownFeatureKeepsItsPlace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		client, ctx := c.Client(), t.Context()
		for _, task := range []core.Task{{ID: "1", Group: "hooks"}, {ID: "2", Group: "hooks"}, {ID: "3", Group: "hooks"}, {ID: "4", Group: "other"}} {
			task.Handler, task.Ordered = "work", true
			_, err := client.Enqueue(ctx, task)
			c.Must(err)
		}
		version := needMoonPhase(c, "work~2")
		c.Start(core.Options{Concurrency: 1}, nil)
		time.Sleep(time.Minute)

		for id, want := range map[string]int{"work~1": 1, "work~2": 0, "work~3": 0, "work~4": 1} {
			if got := len(c.Ran(id)); got != want {
				t.Errorf("%s ran %d times, want %d", id, got, want)
			}
		}
		if c.Record("work~2").Version != version {
			t.Error("the pod has modified the task")
		}
		queues, err := client.Queues(ctx)
		c.Must(err)
		if got := queues[0].Unserved; len(got) != 1 || got[0] != (admintype.UnservedTasks{Handler: "work", Tasks: 1, Feature: "moon-phase"}) {
			t.Errorf("unserved: %+v", got)
		}

		c.Must(client.Delete(ctx, "work~2"))
		time.Sleep(5 * time.Second)
		if len(c.Ran("work~3")) != 1 {
			t.Error("the group did not continue after the task was deleted")
		}
	})
}

// A task that is due in more than ten minutes is outside its lane until a pod moves it there.
func TestDelayedOrderedTaskWithUnknownFeatureKeepsItsPlace(t *testing.T) {
	const delay = 11 * time.Minute
	for name, downtime := range map[string]time.Duration{"running pod": delay - time.Minute, "late pod": delay + time.Minute} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				client, ctx := c.Client(), t.Context()
				for i, id := range []string{"1", "2", "3"} {
					at := time.Now().Add(delay + time.Duration(i)*time.Second)
					_, err := client.Enqueue(ctx, core.Task{ID: id, Handler: "work", Group: "hooks", Ordered: true, At: at})
					c.Must(err)
				}
				needMoonPhase(c, "work~2")
				definition := c.Record("work~2").Spec
				time.Sleep(downtime)
				c.Start(core.Options{}, nil)
				time.Sleep(2 * time.Minute)

				for id, want := range map[string]int{"work~1": 1, "work~2": 0, "work~3": 0} {
					if got := len(c.Ran(id)); got != want {
						t.Errorf("%s ran %d times, want %d", id, got, want)
					}
				}
				rec := c.Record("work~2")
				if !bytes.Equal(rec.Spec, definition) || !bytes.Contains(rec.State, []byte("hooks,1,o,work [needs moon-phase]")) {
					t.Errorf("the task has the definition %s and the state %s", rec.Spec, rec.State)
				}

				c.Must(client.Delete(ctx, "work~2"))
				time.Sleep(5 * time.Second)
				if len(c.Ran("work~3")) != 1 {
					t.Error("the group did not continue after the task was deleted")
				}
			})
		})
	}
}
