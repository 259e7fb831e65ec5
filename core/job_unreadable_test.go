package core_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// record reads a job's record from the store.
func (c *cluster) record(id string) core.Record {
	c.t.Helper()
	recs, err := c.store.Get(c.t.Context(), core.GetQuery{Keys: []string{"job/" + id}, Spec: true})
	if err != nil {
		c.t.Fatal(err)
	}
	return recs[0]
}

func (c *cluster) corrupt(id string, spoil func(*core.Record)) {
	c.t.Helper()
	old := c.record(id)
	next := old
	spoil(&next)
	a, err := c.store.Apply(c.t.Context(), []core.Op{{Old: old, New: next}})
	if err != nil || a.Results[0].Err != nil {
		c.t.Fatal(err, a.Results)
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
				c := newCluster(t)
				ill := core.Job{ID: "ill", Handler: "work", Schedule: core.Cron("0 0 * * *", "Europe/Paris"), Overlap: core.OverlapQueue, Labels: map[string]string{"team": "ops"}}
				c.put(ill, core.Job{ID: "well", Handler: "work", Schedule: core.Every(time.Second)})
				c.corrupt("ill", tc.spoil)
				c.corrupt("ill", func(r *core.Record) { r.Due = time.Now().Add(2 * time.Second) })
				stored := string(c.record("ill").Spec)
				p := c.start(core.Options{}, nil)
				time.Sleep(time.Minute)
				if n := len(c.ran("well")); n < 55 {
					t.Errorf("the other job ran %d times in a minute", n)
				}
				reported := func(ev core.Event) bool { return ev.Trigger.Job == "ill" && strings.Contains(ev.Err.Error(), tc.says) }
				if n := c.count(core.EventUnreadable); n != 1 || !c.saw(core.EventUnreadable, reported) {
					t.Errorf("the problem was reported %d times", n)
				}
				if c.saw(core.EventStore, func(ev core.Event) bool { return ev.Err != nil }) {
					t.Error("the store was reported as unreachable")
				}

				client, ctx := c.client(), t.Context()
				listed := map[string]core.JobStatus{}
				for js, err := range client.Jobs(ctx, core.JobQuery{}) {
					if err != nil {
						t.Fatal(err)
					}
					listed[js.ID] = js
				}
				js := c.job("ill")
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
				if got := string(c.record("ill").Spec); got != stored {
					t.Errorf("the definition was %s and is %s", stored, got)
				}

				if err := client.Put(ctx, ill); err != nil {
					t.Error(err)
				}
				if js := c.job("ill"); js.Problem != "" || js.Next.IsZero() {
					t.Errorf("replaced: %+v", js)
				}
				c.corrupt("ill", tc.spoil)
				if err := client.Delete(ctx, "ill"); err != nil {
					t.Error(err)
				}
				if _, err := client.Job(ctx, "ill"); !errors.Is(err, core.ErrNotFound) {
					t.Errorf("deleted: %v", err)
				}
				p.stop()
				c.wg.Wait()
			})
		})
	}
}
