package explain

import (
	"context"
	"errors"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func rateOf(t *testing.T, text string) (r core.Rate) {
	t.Helper()
	if err := r.UnmarshalText([]byte(text)); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRateExcess(t *testing.T) {
	for _, c := range []struct {
		old, next    string
		group, queue bool
	}{
		{"2/1h", "1/1s", true, true},
		{"1/1s", "2/1h", true, false}, // two at once
		{"5/1s", "2/1h", false, false},
		{"10/1m", "10/1m", false, false},
		{"10/1m", "11/1m", true, true},
		{"10/1m", "100/1h", true, false},
		{"60/1m", "1/1s", false, false},
		{"1/1s", "60/1m", true, false},
		{"5/3s", "3/2s", true, false}, // two bursts fit into 3s
		{"1000000/31d", "1000000/100ms", true, true},
		{"", "1/1s", false, false},
	} {
		old, next := rateOf(t, c.old), rateOf(t, c.next)
		_, group := rateExcess(&core.Override{Group: "g", Rate: next}, old)
		_, queue := rateExcess(&core.Override{Queue: "q", Rate: next}, old)
		if group != c.group || queue != c.queue {
			t.Errorf("%s after %s: allows more in a group: %v, in a queue: %v", c.next, c.old, group, queue)
		}
	}
}

func TestRaiseWarnings(t *testing.T) {
	later := time.Date(2000, 1, 2, 0, 0, 0, 0, time.UTC)
	quota, fast, faster := rateOf(t, "2/1h"), rateOf(t, "1/1s"), rateOf(t, "5/1s")
	for name, c := range map[string]struct {
		tasks   []core.Task
		jobs    []core.Job
		earlier []core.Override
		set     core.Override
		want    []string
	}{
		"own rate": {
			tasks: []core.Task{{GroupRate: quota}}, set: core.Override{Rate: fast},
			want: []string{"the new rate 1/1s allows more starts (up to 3600 in 1h) than the rate 2/1h of the group's tasks; to throttle, set a rate of at most 2/1h"},
		},
		"own limit": {
			tasks: []core.Task{{GroupLimit: 9}, {GroupLimit: 2}}, set: core.Override{Limit: 3},
			want: []string{"the new limit 3 allows more concurrent runs than the limit 2 of the group's tasks; to throttle, set a limit of at most 2"},
		},
		"default limit":   {tasks: []core.Task{{}}, set: core.Override{Limit: 2}, want: []string{"limit 1 of"}},
		"several windows": {tasks: []core.Task{{GroupRate: faster}, {GroupRate: rateOf(t, "9/1m")}, {GroupRate: quota}}, set: core.Override{Rate: fast}, want: []string{"rate 2/1h of"}},
		"scheduled task":  {tasks: []core.Task{{GroupRate: quota, At: later}}, set: core.Override{Rate: fast}, want: []string{"rate 2/1h of"}},
		"job":             {jobs: []core.Job{{ID: "sync", Group: "g", GroupRate: quota}, {ID: "other", Group: "h"}}, set: core.Override{Limit: 2, Rate: fast}, want: []string{"of the job sync"}},
		"stricter":        {tasks: []core.Task{{GroupLimit: 2, GroupRate: faster}}, set: core.Override{Limit: 2, Rate: fast}},
		"no own rate":     {tasks: []core.Task{{GroupLimit: 2}}, set: core.Override{Rate: fast}},
		"no own limit":    {tasks: []core.Task{{GroupRate: quota}}, set: core.Override{Limit: 50}},
		"ordered":         {tasks: []core.Task{{Ordered: true}}, set: core.Override{Limit: 5}},
		"hold":            {tasks: []core.Task{{GroupRate: quota}}, set: core.Override{Hold: true}},
		"earlier override": {
			earlier: []core.Override{{Group: "g", Limit: 1, Rate: fast}, {Group: "h", Rate: quota}}, set: core.Override{Limit: 2, Rate: faster},
			want: []string{"limit 1 of the previous override", "rate 1/1s of the previous override;"},
		},
		"still above the quota": {
			tasks: []core.Task{{GroupRate: quota}}, earlier: []core.Override{{Group: "g", Rate: faster}}, set: core.Override{Rate: fast},
			want: []string{"rate 2/1h of the group's tasks"},
		},
		"temporary below lasting": {tasks: []core.Task{{}}, earlier: []core.Override{{Group: "g", Limit: 9}}, set: core.Override{Limit: 5, Until: later}},
		"temporary after temporary": {
			earlier: []core.Override{{Group: "g", Limit: 4}, {Group: "g", Limit: 2, Until: later}}, set: core.Override{Limit: 5, Until: later},
			want: []string{"limit 4 of the previous override", "limit 2 of the previous temporary override"},
		},
		"lasting after temporary": {earlier: []core.Override{{Group: "g", Limit: 4}, {Group: "g", Limit: 2, Until: later}}, set: core.Override{Limit: 3}},
		"queue": {
			earlier: []core.Override{{Queue: "g", Rate: quota}}, set: core.Override{Queue: "g", Rate: fast},
			want: []string{"rate 2/1h of the previous override;"},
		},
		"first rate of a queue": {tasks: []core.Task{{GroupRate: quota}}, earlier: []core.Override{{Group: "g", Rate: quota}}, set: core.Override{Queue: "g", Rate: fast}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, err := core.New(memory.New(), nil)
				must := func(_ any, err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				must(nil, err)
				for _, task := range c.tasks {
					task.Handler, task.Group = "work", "g"
					must(s.Enqueue(t.Context(), task))
				}
				for _, job := range c.jobs {
					job.Schedule = core.Every(time.Hour)
					must(nil, s.Put(t.Context(), job))
				}
				for _, o := range c.earlier {
					must(s.SetOverride(t.Context(), o))
				}
				if c.set.Queue == "" {
					c.set.Group = "g"
				}
				checkWarnings(t, RaiseWarnings(t.Context(), admin.New(s), &c.set), c.want...)
			})
		})
	}
}

func checkWarnings(t *testing.T, got []string, want ...string) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	for i := range want {
		if !strings.Contains(got[i], want[i]) {
			t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
}

// crowdedStore has no override, no task, and any number of jobs without a group.
type crowdedStore struct{ taskErr error }

func (crowdedStore) Maintenance(context.Context) (admin.Maintenance, error) {
	return admin.Maintenance{}, nil
}

func (s crowdedStore) TaskPage(context.Context, core.TaskQuery) (tasks []core.JobStatus, next string, err error) {
	return nil, "", s.taskErr
}

func (crowdedStore) Jobs(_ context.Context, q core.JobQuery) iter.Seq2[core.JobStatus, error] {
	return func(yield func(core.JobStatus, error) bool) {
		for range q.Limit {
			if !yield(core.JobStatus{}, nil) {
				return
			}
		}
	}
}

func TestRaiseWarningsReportAnUnknownValue(t *testing.T) {
	o := &core.Override{Group: "g", Limit: 2}
	checkWarnings(t, RaiseWarnings(t.Context(), crowdedStore{taskErr: errors.New("no reply")}, o), "unknown (no reply)")
	checkWarnings(t, RaiseWarnings(t.Context(), crowdedStore{}, o), "unknown (none of the first 10000 jobs")
}

// A stalledStore responds to no read of the overrides.
type stalledStore struct{ crowdedStore }

func (stalledStore) Maintenance(ctx context.Context) (admin.Maintenance, error) {
	<-ctx.Done()
	return admin.Maintenance{}, ctx.Err()
}

func TestRaiseWarningsLeaveTimeForTheOverride(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		request, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		checkWarnings(t, RaiseWarnings(request, stalledStore{}, &core.Override{Group: "g", Limit: 2}), "which is unknown")
		if request.Err() != nil {
			t.Error("the comparison has used all of the request's time")
		}
	})
}
