package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// recordAt returns a record with the given times in milliseconds.
func recordAt(number uint32, fire, start int64) record {
	return record{job: number, fire: fire * 1e6, start: start * 1e6, end: start * 1e6}
}

func TestParseTaskLoad(t *testing.T) {
	t.Parallel()
	if got, err := ParseTaskLoad("drain=5"); err != nil || got != (TaskLoad{"drain", 5}) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, text := range []string{"", "flood", "drain=", "drain=0", "drain=10000001"} {
		if _, err := ParseTaskLoad(text); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

// TestTaskLoadRuns checks the sizes of the workloads and the systems that run them.
func TestTaskLoadRuns(t *testing.T) {
	t.Parallel()
	c := Comparison{
		Entrants: []Entrant{{Name: "etcd", Address: "start:etcd"}, {Name: "raft", Address: "raft:3"}, {Name: "memory", Address: "memory"}, {Name: "asynq", Program: "peers"}},
		Workload: taskWorkloadForTest(), TaskLoads: []TaskLoad{{"overload", 0}, {"drain", 5}}, TaskTimeout: time.Minute,
	}
	var got []string
	for _, x := range c.tasks() {
		got = append(got, fmt.Sprint(x.system.Name, " ", x.workload.Tasks))
	}
	if err := c.Validate(); err != nil || !slices.Equal(got, []string{"etcd 100000", "raft 1000000", "etcd 5", "raft 5", "asynq 5"}) {
		t.Errorf("got %q, %v", got, err)
	}
}

// TestMixedByName checks that both ways to select the mixed workload give the same runs, without a name
// that older pods and peers would reject.
func TestMixedByName(t *testing.T) {
	t.Parallel()
	byNumber, byName := comparisonForTest(), comparisonForTest()
	byNumber.Tasks, byName.TaskLoads = 5, []TaskLoad{{"mixed", 5}}
	got := byName.tasks()
	if !reflect.DeepEqual(got, byNumber.tasks()) || slices.ContainsFunc(got, func(x task) bool { return x.workload.TaskLoad != "" }) {
		t.Errorf("got %+v", got)
	}
}

// TestOverloadMeasures checks that work that never started counts against the scheduler.
func TestOverloadMeasures(t *testing.T) {
	t.Parallel()
	plan := overloadPlan{window: span{From: time.UnixMilli(500), To: time.UnixMilli(2500)}}
	records := []record{
		recordAt(tickNumber, 0, 900), recordAt(tickNumber, 1000, 1030), // the first is in the warm-up
		recordAt(0, 0, 100), recordAt(1, 0, 600), recordAt(1, 0, 700), recordAt(firstUrgent, 500, 510),
	}
	want := figure.Measures{
		figure.FireTimes: 2, figure.FireTimesSkipped: 1, figure.LateP99: 30, figure.TasksRun: 1, figure.TasksLeft: 8, figure.Duplicates: 1,
		figure.UrgentTasks: 37, figure.UrgentLeft: 36, figure.UrgentWaitP99: 3000 - 53,
	}
	if got := plan.measures(records, 10); !maps.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestExpiryMeasures(t *testing.T) {
	t.Parallel()
	got, load := figure.Measures{}, span{From: time.Unix(0, 0), To: time.Unix(62, 0)}
	addExpiryMeasures(got, []record{recordAt(0, 0, 5), recordAt(1, 60_000, 60_010), recordAt(2, 61_000, 63_000)}, load, time.Unix(64, 0))
	want := figure.Measures{figure.TasksRun: 1.0 / 60, figure.TaskDelayP99: 5, figure.ExpiryRun: 0.5, figure.ExpiryDelayP99: 2000, figure.TasksPastRetention: 1}
	if !maps.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestSubmitStopsAtTimeout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := &pod{submit: func(ctx context.Context, _ TaskArgs, _ time.Time) error { return wait(ctx, time.Second) }}
		if _, err := p.submitAll(t.Context(), taskPhase{To: 100, Producers: 1, Within: 3 * time.Second}); err != nil || p.accepted.Load() != 3 {
			t.Errorf("stored %d tasks: %v", p.accepted.Load(), err)
		}
	})
}

func TestCountLostSessions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		h, sessions, i := &host{}, []string{"", "a", "a", "", "b", "c"}, -1
		h.countLostSessions(ctx, func() string {
			i = min(i+1, len(sessions)-1)
			return sessions[i]
		})
		if got := h.lostSessions.Load(); got != 2 {
			t.Errorf("got %d, want 2", got)
		}
	})
}

// TestRelease_TaskLoads checks that each workload reports its measure. It omits expiry, which takes a minute.
func TestRelease_TaskLoads(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts processes")
	}
	for name, measure := range map[string]figure.Measure{
		"submit": figure.TasksNow, "drain": figure.TasksDrained, "enqueue": figure.TasksEnqueued, "batch": figure.TasksBatched,
		"size": figure.FinishedBytes, "overload": figure.UrgentWaitP99, "mixed": figure.TasksLater,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := taskWorkloadForTest()
			w.Pods, w.Tasks, w.TaskLoad, w.TaskTimeout = 1, 20, name, waitfor.Limit
			rep, err := RunTasks(t.Context(), configForTest("raft:1"), w)
			if err != nil {
				t.Fatal(err)
			}
			if _, ok := rep.Measures[measure]; !ok || rep.Measures[figure.Missing]+rep.Measures[figure.Duplicates] != 0 {
				t.Errorf("got %+v", rep)
			}
		})
	}
}
