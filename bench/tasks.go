package bench

import (
	"context"
	"math"
	"time"

	"github.com/belfry-io/belfry/core"
)

const (
	// taskProducers is the number of goroutines that submit tasks, with one call for each task.
	taskProducers = 64

	// taskPoll is how often the pods are asked for their number of executions. The results come
	// from the handlers' timestamps, so they do not depend on this interval.
	taskPoll = 100 * time.Millisecond

	// taskTimeout is how long the benchmark waits for missing tasks while no handler starts. It
	// exceeds the session TTL, so that a task that needs a takeover does not count as missing.
	taskTimeout = 15 * time.Second

	// taskTime is the assumed time for storing one task and running another.
	taskTime = 300 * time.Microsecond
)

// RunTasks benchmarks one-off tasks. The first pod submits the tasks from 64 goroutines, and all
// pods run them with an empty handler. The default workload, "mixed", has three phases:
//
//  1. It submits tasks at the workload's rate during Warmup and Window. It measures the delay from
//     submit to start during Window.
//  2. It schedules Workload.Tasks tasks for the next day, as fast as possible.
//  3. It submits Workload.Tasks tasks to run now, as fast as possible.
//
// If Workload.TaskLoad names another workload, RunTasks runs that instead of these phases. It
// returns an error if a dispatch workload exceeds the limit of a group or breaks its order.
//
// RunTasks ignores the workload's Spread, Payload, Handler and Idle. It returns errors as [Run]
// does. Missing and duplicate executions are not errors; the report counts them.
func RunTasks(ctx context.Context, c Config, w Workload) (Result, error) {
	if w.TaskLoad == mixedLoad {
		w.TaskLoad = ""
	}
	if err := w.Validate(); err != nil {
		return Result{}, err
	}
	if w.Tasks == 0 {
		return Result{}, &core.FieldError{Field: "tasks", Problem: "the number of tasks is 0", Remedy: "use 1 or more"}
	}
	return runTaskLoad(ctx, c, w)
}

// A taskPhase tells a host to submit the tasks numbered From to To-1.
type taskPhase struct {
	From  int     `json:"from"`
	To    int     `json:"to"`
	Rate  float64 `json:"rate,omitempty"`  // tasks per second; 0 means as fast as possible
	Later bool    `json:"later,omitempty"` // the tasks are due long after the run

	Producers int           `json:"producers,omitempty"` // 0 means taskProducers
	Batch     int           `json:"batch,omitempty"`     // tasks in one call, if the scheduler has a batch call
	Within    time.Duration `json:"within,omitempty"`    // time after which the remaining tasks are dropped; 0 means no limit

	Length  time.Duration `json:"length,omitempty"`   // how long each task runs; the mean if MeanGap is set
	MeanGap time.Duration `json:"mean_gap,omitempty"` // if set, one producer submits the series of randomTasks
	Pause   time.Duration `json:"pause,omitempty"`    // how long a producer waits before each call
	Timed   bool          `json:"timed,omitempty"`    // record the duration of each call; requires a single producer
}

func (p taskPhase) size() int      { return p.To - p.From }
func (p taskPhase) has(n int) bool { return n >= p.From && n < p.To }

// taskRecords reads all execution records that the fleet's pods have written to dir.
func (f *fleet) taskRecords(dir string) ([]record, error) {
	var records []record
	for _, p := range f.procs {
		for _, n := range p.pods {
			part, err := readRecords(recordsPath(dir, n), span{From: nanoTime(0), To: nanoTime(math.MaxInt64)})
			if err != nil {
				return nil, err
			}
			records = append(records, part...)
		}
	}
	return records, nil
}

// awaitExecutions waits until the pods have recorded the given number of executions and are idle.
// It also returns at the deadline, or if no handler has started for taskTimeout.
func (f *fleet) awaitExecutions(ctx context.Context, want int, deadline time.Time) error {
	seen, changed := 0, time.Now()
	for {
		responses, err := f.callAll(ctx, func(int) request { return request{Executions: true} })
		if err != nil {
			return err
		}
		total := 0
		for _, a := range responses {
			total += a.Executions
		}
		switch {
		case time.Now().After(deadline):
			return nil
		case total > seen:
			seen, changed = total, time.Now()
		case total >= want, time.Since(changed) > taskTimeout:
			return nil
		}
		if err := wait(ctx, taskPoll); err != nil {
			return err
		}
	}
}
