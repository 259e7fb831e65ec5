package core_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

const week = 7 * 24 * time.Hour

// recordUsage returns how many job records the store has, and the bytes of their definitions and states.
func recordUsage(c *clustertest.Cluster) (records, size int) {
	c.T.Helper()
	q := core.ListQuery{Prefix: "job/", Limit: 1000, Spec: true}
	for {
		recs, err := c.Store.List(c.T.Context(), q)
		if err != nil {
			c.T.Fatal(err)
		}
		if len(recs) == 0 {
			return records, size
		}
		for i := range recs {
			q.After = recs[i].Key
			records, size = records+1, size+len(recs[i].Spec)+len(recs[i].State)
		}
	}
}

// TestFinishedOneOffsExpire checks that a one-off job is removed a week after it finishes, and that
// its program can still put it at every startup. A one-off job stored without an expiry is kept.
func TestFinishedOneOffsExpire(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		serve := func(from, to time.Duration) { // run a pod only briefly, because simulating a week of idling is slow
			time.Sleep(from)
			p := c.Start(core.Options{}, nil)
			time.Sleep(to - from)
			p.Stop()
			_ = p.WaitForExit()
		}
		once := core.Job{ID: "once", Handler: "work", Schedule: core.At(time.Now().Add(time.Minute))}
		old := core.Job{ID: "old", Handler: "work", Schedule: once.Schedule}
		gone := core.Job{ID: "elsewhere", Handler: "nowhere", Schedule: once.Schedule}
		c.Put(once, old, gone, core.Job{ID: "daily", Handler: "work", Schedule: core.Every(24 * time.Hour), MaxRuns: 1})
		corruptRecord(c, "old", func(r *core.Record) {
			r.Spec = []byte(`{"rev":` + fmt.Sprint(time.Now().UnixMicro()) + `,"id":"old","handler":"work","schedule":"` + once.Schedule.String() + `"}`)
		})
		trigger, err := c.Client().RunWith(t.Context(), "daily", core.JSON("other"))
		if err != nil {
			t.Fatal(err)
		}
		serve(0, 2*time.Minute)
		serve(week-time.Hour, week-time.Hour+10*time.Second)
		if js := c.Job("once"); !js.Finished || js.Counts.Succeeded != 1 || c.Job(trigger.Job).Counts.Succeeded != 1 {
			t.Errorf("within the week: %+v", js)
		}
		serve(2*time.Hour, 2*time.Hour+10*time.Second)
		client := c.Client()
		for _, id := range []string{"once", trigger.Job} {
			if _, err := client.Job(t.Context(), id); !errors.Is(err, core.ErrNotFound) {
				t.Errorf("%s is still there after a week: %v", id, err)
			}
		}
		if js := c.Job("old"); js.Counts.Succeeded != 1 {
			t.Errorf("the job stored without an expiry: %+v", js)
		}
		if js := c.Job("daily"); !js.Finished {
			t.Errorf("a job that is not a one-off: %+v", js)
		}
		c.Put(once)
		if _, err := client.Job(t.Context(), "once"); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("put again at the start of its program: %v", err)
		}
		if n := len(c.Ran("once")); n != 1 {
			t.Errorf("it ran %d times", n)
		}
		if err := client.Create(t.Context(), once); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("created long after its time: %v", err)
		}
		c.Running.Wait()
	})
}

// TestHeavy_ManyJobsAreDeletedAtOnce checks that thousands of jobs are deleted in a few store calls.
// Their storage is freed immediately if they have no recent activity, and otherwise within minutes.
func TestHeavy_ManyJobsAreDeletedAtOnce(t *testing.T) {
	const many = 3000
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		payload := core.Bytes(make([]byte, 1000))
		list, ids := make([]core.Job, many), make([]string, many)
		for i := range list {
			ids[i] = fmt.Sprint("job-", i)
			list[i] = core.Job{ID: ids[i], Handler: "work", Payload: payload, Schedule: core.At(time.Now().Add(time.Minute))}
		}
		client := c.Client()
		for _, wait := range []time.Duration{time.Hour, time.Second} {
			for i := range list {
				list[i].Schedule = core.At(time.Now().Add(time.Minute))
			}
			c.Put(list...)
			p := c.Start(core.Options{}, nil)
			time.Sleep(time.Minute + 10*time.Second)
			p.Stop()
			_ = p.WaitForExit()
			time.Sleep(wait)
			deleted, err := client.DeleteAll(t.Context(), append([]string{"nothing"}, ids...)...)
			if !errors.Is(err, core.ErrNotFound) || len(deleted) != many {
				t.Fatalf("%d of %d were deleted: %v", len(deleted), many, err)
			}
			n, size := recordUsage(c)
			if wait == time.Hour && n != 0 || size > many*400 {
				t.Errorf("%v after their runs, %d deleted jobs are left with %d bytes", wait, n, size)
			}
			time.Sleep(15 * time.Minute)
			p = c.Start(core.Options{}, nil)
			time.Sleep(10 * time.Second)
			p.Stop()
			_ = p.WaitForExit()
			if n, size := recordUsage(c); n != 0 {
				t.Errorf("a quarter of an hour later %d are left with %d bytes", n, size)
			}
		}
		c.Running.Wait()
	})
}
