package core_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func corruptRecord(c *clustertest.Cluster, id string, spoil func(*core.Record)) {
	c.T.Helper()
	old := c.Record(id)
	next := old
	spoil(&next)
	a, err := c.Store.Apply(c.T.Context(), []core.Op{{Old: old, New: next}})
	if err != nil || a.Results[0].Err != nil {
		c.T.Fatal(err, a.Results)
	}
}

// TestUnreadableJobsAreLeftAlone checks the handling of a job that this process cannot read. The
// job is listed with its problem, keeps its definition, and can be deleted or replaced. It is
// reported once and does not delay other jobs.
func TestUnreadableJobsAreLeftAlone(t *testing.T) {
	spec := func(old, other string) func(*core.Record) {
		return func(r *core.Record) { r.Spec = []byte(strings.Replace(string(r.Spec), old, other, 1)) }
	}
	for name, tc := range map[string]struct {
		spoil func(*core.Record)
		says  string
		text  string // the schedule as shown in listings
	}{
		"a zone that is unknown here":  {spec("Europe/Paris", "Mars/Olympus"), "Mars/Olympus", "cron 0 0 * * * Mars/Olympus"},
		"a newer kind of schedule":     {spec("cron 0 0 * * * Europe/Paris", "moon full"), "moon", "moon full"},
		"a newer policy":               {spec(`"overlap":"queue"`, `"overlap":"merge"`), "merge", "cron 0 0 * * * Europe/Paris"},
		"a newer definition":           {spec(`{"rev"`, `{"fmt":2,"rev"`), "newer belfry", "cron 0 0 * * * Europe/Paris"},
		"a definition that is damaged": {func(r *core.Record) { r.Spec = r.Spec[:len(r.Spec)/2] }, "cannot decode the job's definition", ""},
		"a state that is damaged":      {func(r *core.Record) { r.State = []byte("\x00\x01") }, "cannot decode the job's state", "cron 0 0 * * * Europe/Paris"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				ill := core.Job{ID: "ill", Handler: "work", Schedule: core.Cron("0 0 * * *", "Europe/Paris"), Overlap: core.OverlapQueue, Labels: map[string]string{"team": "ops"}}
				c.Put(ill, core.Job{ID: "well", Handler: "work", Schedule: core.Every(time.Second)})
				corruptRecord(c, "ill", tc.spoil)
				corruptRecord(c, "ill", func(r *core.Record) { r.Due = time.Now().Add(2 * time.Second) })
				stored := string(c.Record("ill").Spec)
				p := c.Start(core.Options{}, nil)
				time.Sleep(time.Minute)
				if n := len(c.Ran("well")); n < 55 {
					t.Errorf("the other job ran %d times in a minute", n)
				}
				reported := func(ev core.Event) bool { return ev.Trigger.Job == "ill" && strings.Contains(ev.Err.Error(), tc.says) }
				if n := c.Count(core.EventUnreadable); n != 1 || !c.Saw(core.EventUnreadable, reported) {
					t.Errorf("the problem was reported %d times", n)
				}
				if c.Saw(core.EventStore, func(ev core.Event) bool { return ev.Err != nil }) {
					t.Error("the store was reported as unreachable")
				}

				client, ctx := c.Client(), t.Context()
				listed := map[string]core.JobStatus{}
				for js, err := range client.Jobs(ctx, core.JobQuery{}) {
					if err != nil {
						t.Fatal(err)
					}
					listed[js.ID] = js
				}
				js := c.Job("ill")
				if !strings.Contains(js.Problem, tc.says) || listed["ill"].Problem != js.Problem || listed["well"].Problem != "" || js.Schedule.String() != tc.text {
					t.Errorf("listed as %+v", js)
				}
				if _, err := js.MarshalJSON(); err != nil {
					t.Error(err)
				}
				if _, err := client.RunNow(ctx, "ill"); err == nil || !strings.Contains(err.Error(), tc.says) {
					t.Errorf("to run it: %v", err)
				}
				if err := client.Pause(ctx, "ill", "", time.Time{}); err == nil {
					t.Error("the job was paused and has no next fire time")
				}
				if got := string(c.Record("ill").Spec); got != stored {
					t.Errorf("the definition was %s and is %s", stored, got)
				}

				if err := client.Put(ctx, ill); err != nil {
					t.Error(err)
				}
				if js := c.Job("ill"); js.Problem != "" || js.Next.IsZero() {
					t.Errorf("replaced: %+v", js)
				}
				corruptRecord(c, "ill", tc.spoil)
				if err := client.Delete(ctx, "ill"); err != nil {
					t.Error(err)
				}
				if _, err := client.Job(ctx, "ill"); !errors.Is(err, core.ErrNotFound) {
					t.Errorf("deleted: %v", err)
				}
				p.Stop()
				c.Running.Wait()
			})
		})
	}
}
