package bench

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// ranBetween returns a record with the given times in milliseconds.
func ranBetween(number uint32, start, end int64) record {
	return record{job: number, start: start * 1e6, end: end * 1e6}
}

func TestGroupingCheck(t *testing.T) {
	t.Parallel()
	limited, ordered := grouping{name: "g", count: 1, limit: 2}, grouping{name: "g", count: 2, limit: 1, ordered: true}
	for name, c := range map[string]struct {
		groups  grouping
		records []record
		want    string
	}{
		"no groups":      {grouping{}, []record{ranBetween(1, 0, 9), ranBetween(0, 1, 9)}, "<nil>"},
		"at the limit":   {limited, []record{ranBetween(2, 0, 9), ranBetween(1, 1, 2), ranBetween(0, 2, 3)}, "<nil>"},
		"over the limit": {limited, []record{ranBetween(0, 0, 9), ranBetween(1, 1, 3), ranBetween(2, 2, 3)}, "exceeded its limit"},
		"in order":       {ordered, []record{ranBetween(1, 0, 2), ranBetween(0, 1, 3), ranBetween(3, 2, 3)}, "<nil>"},
		"swapped":        {ordered, []record{ranBetween(2, 0, 1), ranBetween(0, 1, 2)}, "task 2 started before task 0"},
		"skipped":        {ordered, []record{ranBetween(1, 0, 1), ranBetween(5, 1, 2)}, "task 5 started before task 3"},
	} {
		if err := c.groups.check(c.records); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}

// TestUtilization checks that only the time within the window and the usable workers count.
func TestUtilization(t *testing.T) {
	t.Parallel()
	window := span{From: time.UnixMilli(100), To: time.UnixMilli(200)}
	records := []record{ranBetween(0, 0, 50), ranBetween(1, 90, 110), ranBetween(2, 120, 150), ranBetween(3, 190, 300)}
	if got := utilization(records, window, grouping{count: 2, limit: 1}.usable(40)); got != 25 {
		t.Errorf("got %v, want 25", got)
	}
}

// TestDispatchRuns checks the pods of the dispatch workloads and the systems that run them.
func TestDispatchRuns(t *testing.T) {
	t.Parallel()
	c := Comparison{
		Entrants: []Entrant{{Name: "redis", Address: "start:redis"}, {Name: "raft", Address: "raft:3"}, {Name: "asynq", Program: "peers"}},
		Workload: taskWorkloadForTest(), TaskLoads: []TaskLoad{{"wait-small", 0}, {"busy-limit", 0}, {"group-reads", 0}, {"drain", 0}}, TaskPods: 3, TaskTimeout: time.Minute,
	}
	var got []string
	for _, x := range c.tasks() {
		got = append(got, fmt.Sprintf("%s %dx%d", x.system.Name, x.workload.Pods, x.workload.Concurrency))
	}
	want := []string{"redis 16x2", "raft 16x2", "asynq 16x2", "redis 4x10", "raft 4x10", "redis 1x256", "redis 3x256", "raft 3x256", "asynq 3x256"}
	if err := c.Validate(); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestSubmitRandomLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const tasks, workers = 10_000, 32
		var work time.Duration
		p := &pod{submit: func(_ context.Context, args TaskArgs, _ time.Time) error {
			work += args.Length
			return nil
		}}
		period, err := p.submitAll(t.Context(), taskPhase{To: tasks, Length: time.Second, MeanGap: meanGap(workers, time.Second), Within: time.Hour})
		if load := work.Seconds() / period.length().Seconds() / workers; err != nil || p.accepted.Load() != tasks || load < 0.67 || load > 0.73 {
			t.Errorf("stored %d tasks with a load of %v: %v", p.accepted.Load(), load, err)
		}
	})
}

// TestRoundTrip checks that both directions are delayed. A busy machine can only add to the time.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	l := networkSpec().latency
	if got, err := measureRoundTrip(t.Context(), l); err != nil || got < l.Request+l.Reply {
		t.Errorf("got %v, %v", got, err)
	}
}

// TestRelease_DispatchLoads checks that a wait, a busy and the network workload report their measures.
func TestRelease_DispatchLoads(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts processes")
	}
	for name, measure := range map[string]figure.Measure{"wait-usual": figure.TaskDelayP90, "busy-ordered": figure.WorkerUtilization, "network": figure.OrderedRate} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := taskWorkloadForTest()
			w.Pods, w.Tasks, w.TaskLoad, w.TaskTimeout = 1, 12, name, waitfor.Limit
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

// TestRelease_CostOnRaft checks that the load on Raft members is measured, although they have no meter.
func TestRelease_CostOnRaft(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts processes")
	}
	w := taskWorkloadForTest()
	w.Pods, w.Tasks, w.TaskLoad, w.TaskTimeout = 120, 12, "cost-120", waitfor.Limit
	if err := w.Validate(); err != nil {
		t.Error(err)
	}
	w.Pods = 2
	rep, err := RunTasks(t.Context(), configForTest("raft:1"), w)
	if err != nil {
		t.Fatal(err)
	}
	m := rep.Measures
	if _, idle := m[figure.IdleBytesOut]; !idle || m[figure.TaskBytesOut] <= 0 || m[figure.TaskStoreCPU] <= 0 || m[figure.Executions] != 12 {
		t.Errorf("got %+v", rep)
	}
}
