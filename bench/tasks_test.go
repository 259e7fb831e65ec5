package bench

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func taskWorkloadForTest() Workload {
	return Workload{Pods: 2, Jobs: 100, Concurrency: 256, Every: time.Second, Spread: true, Warmup: 100 * time.Millisecond, Window: 200 * time.Millisecond, Tasks: 300}
}

// TestTaskMeasures checks the rates, the delays and the counts of lost, repeated and early tasks.
func TestTaskMeasures(t *testing.T) {
	t.Parallel()
	w := Workload{Jobs: 1, Every: time.Second, Warmup: time.Second, Window: 2 * time.Second, Tasks: 4}
	plan := w.taskPlan() // task 0 is the warm-up, 1 and 2 are steady, 3 to 6 are for later, and 7 to 10 are for now
	ms := func(n int64) int64 { return n * int64(time.Millisecond) }
	period := func(from, to int64) span { return span{From: nanoTime(ms(from)), To: nanoTime(ms(to))} }
	var records []record
	for _, x := range [][3]int64{ // number, submit time and start time
		{0, 0, 900}, {1, 1000, 1500}, {1, 1000, 1002}, {2, 2000, 2007}, // 1 runs twice
		{4, 3000, 3001},                                                    // not due
		{7, 4000, 4100}, {8, 4000, 4500}, {9, 4000, 4200}, {9, 4000, 9000}, // 9 runs twice, and 10 is lost
	} {
		records = append(records, record{job: uint32(x[0]), fire: ms(x[1]), start: ms(x[2])})
	}
	want := figure.Measures{
		figure.Expected: 7, figure.Executions: 8, figure.Missing: 1, figure.Duplicates: 2, figure.Unexpected: 1,
		figure.TasksLater: 16, figure.TasksNow: 6, figure.TaskDelayP50: 2, figure.TaskDelayP99: 7,
	}
	if got := plan.measures(records, period(3000, 3250), period(4000, 4100)); !maps.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

// TestStallCountsAsDelay checks that tasks keep their planned submit times while a stalled
// scheduler blocks all producers.
func TestStallCountsAsDelay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		begun := time.Now()
		var mu sync.Mutex
		got := map[uint32]time.Duration{}
		p := &pod{submit: func(_ context.Context, args TaskArgs, _ time.Time) error {
			time.Sleep(time.Until(begun.Add(time.Second)))
			mu.Lock()
			defer mu.Unlock()
			got[args.Number] = nanoTime(args.Submitted).Sub(begun)
			return nil
		}}
		if _, err := p.submitAll(t.Context(), taskPhase{From: 10, To: 10 + 2*taskProducers, Rate: 1000}); err != nil || len(got) != 2*taskProducers {
			t.Fatalf("%d tasks, %v", len(got), err)
		}
		for n, at := range got {
			if want := time.Duration(n-10) * time.Millisecond; at.Round(time.Microsecond) != want {
				t.Errorf("task %d counts as submitted at %v, not %v", n, at, want)
			}
		}
	})
}

func TestSubmitErrorEndsThePhase(t *testing.T) {
	t.Parallel()
	full := errors.New("the store is full")
	p := &pod{submit: func(context.Context, TaskArgs, time.Time) error { return full }}
	if _, err := p.submitAll(t.Context(), taskPhase{To: 1000}); !errors.Is(err, full) {
		t.Errorf("got %v", err)
	}
}

func TestRunTasksRefuses(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(w *Workload){
		"tasks: the number of tasks is 0": func(w *Workload) { w.Tasks = 0 },
		"tasks: -1 is out of range":       func(w *Workload) { w.Tasks = -1 },
		"tasks: 1000001 is out of range":  func(w *Workload) { w.Tasks = MaxJobs + 1 },
		"for: the steady phase":           func(w *Workload) { w.Window = 10_000 * time.Second },
	} {
		w := taskWorkloadForTest()
		change(&w)
		if _, err := RunTasks(t.Context(), configForTest("memory"), w); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestRelease_MixedInMemory covers the only task workload whose pods can all share one process.
func TestRelease_MixedInMemory(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a process")
	}
	rep, err := RunTasks(t.Context(), configForTest("memory"), taskWorkloadForTest())
	if err != nil || rep.Measures[figure.Executions] != 330 {
		t.Errorf("got %+v, %v", rep, err)
	}
}

// TestRelease_CompareOnlyTasks runs the task benchmark alone, on real pods.
func TestRelease_CompareOnlyTasks(t *testing.T) {
	t.Parallel()
	c := comparisonForTest()
	c.Config.Programs = map[string]string{"redis-server": proctest.Find(t, "redis", "redis-server")}
	c.Entrants, c.Repeats, c.Arrivals, c.Workload = c.Entrants[1:], 0, []Arrival{Evenly}, taskWorkloadForTest()
	c.Tasks, c.Workload.Tasks = c.Workload.Tasks, 0
	file, err := c.Run(t.Context())
	if err != nil || len(file.Figures) != 2 {
		t.Fatalf("got %+v, %v", file, err)
	}
	if err := file.Validate(); err != nil {
		t.Error(err)
	}
	for _, f := range file.Figures {
		m := f.Measures
		if f.Part != figure.Tasks || f.Workload.Tasks != 300 || m[figure.Executions] != 330 || m[figure.Missing]+m[figure.Duplicates]+m[figure.Unexpected] != 0 {
			t.Errorf("got %+v", f)
		}
		for _, name := range []figure.Measure{figure.TasksLater, figure.TasksNow, figure.TaskDelayP50, figure.TaskDelayP99} {
			if m[name] <= 0 {
				t.Errorf("%s: no %s in %v", f.Subject, name, m)
			}
		}
	}
}

// TestPeerIsAskedForTasks checks the arguments of the peers program for the task benchmark.
func TestPeerIsAskedForTasks(t *testing.T) {
	t.Parallel()
	program, asked := peerForTest(t, `{"format": "belfry-figures/1", "figures": [{"subject": {"name": "queue"}, "part": "tasks", "repeat": 1}]}`, 0)
	c := comparisonForTest()
	c.Entrants, c.Repeats, c.Tasks = []Entrant{{Name: "queue", Program: program}}, 0, 50
	file, err := c.Run(t.Context())
	if err != nil || len(file.Figures) != 1 || file.Figures[0].Workload.Tasks != 50 || !strings.HasSuffix(asked(), " -tasks 50\n") {
		t.Errorf("got %+v, %v after asking %q", file, err, asked())
	}
}
