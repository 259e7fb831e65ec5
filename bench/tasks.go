package bench

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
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

// A TaskReport holds the results of [RunTasks].
type TaskReport struct {
	Measures figure.Measures
	Facts    []figure.Fact // the store's version and settings
	Notes    []string
}

// RunTasks benchmarks one-off tasks. The first pod submits the tasks from 64 goroutines, and all
// pods run them with an empty handler. The benchmark has three phases:
//
//  1. It submits tasks at the workload's rate during Warmup and Window. It measures the delay from
//     submit to start during Window.
//  2. It schedules Workload.Tasks tasks for the next day, as fast as possible.
//  3. It submits Workload.Tasks tasks to run now, as fast as possible.
//
// If Workload.TaskLoad is set, RunTasks runs that named workload instead of these phases. It
// returns an error if a dispatch workload exceeds the limit of a group or breaks its order.
//
// RunTasks ignores the workload's Spread, Payload, Handler and Idle. It returns errors as [Run]
// does. Missing and duplicate executions are not errors; the report counts them.
func RunTasks(ctx context.Context, c Config, w Workload) (*TaskReport, error) {
	if err := w.Validate(); err != nil {
		return nil, err
	}
	if w.Tasks == 0 {
		return nil, &core.FieldError{Field: "tasks", Problem: "the number of tasks is 0", Remedy: "use 1 or more"}
	}
	if w.TaskLoad != "" {
		return runTaskLoad(ctx, c, w)
	}
	r, rep := newRun(c, w), &TaskReport{}
	r.w.Tasks = w.Tasks
	if err := r.withCluster(ctx, func(ctx context.Context) error { return r.runTasks(ctx, rep) }); err != nil {
		return nil, err
	}
	return rep, nil
}

// A taskPlan divides the tasks of a run into phases. The tasks are numbered in order.
type taskPlan struct {
	warmup int // tasks at the start of the steady phase whose delay is not measured

	steady, later, now taskPhase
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
}

func (p taskPhase) size() int      { return p.To - p.From }
func (p taskPhase) has(n int) bool { return n >= p.From && n < p.To }

func (w *Workload) taskPlan() taskPlan {
	warmup := int(w.Rate() * w.Warmup.Seconds())
	steady := warmup + max(int(w.Rate()*w.Window.Seconds()), 1)
	return taskPlan{
		warmup: warmup,
		steady: taskPhase{To: steady, Rate: w.Rate()},
		later:  taskPhase{From: steady, To: steady + w.Tasks, Later: true},
		now:    taskPhase{From: steady + w.Tasks, To: steady + 2*w.Tasks},
	}
}

func (r *run) runTasks(ctx context.Context, rep *TaskReport) error {
	if s, shared := r.target.(*sharedTarget); shared && !isMemory(s.url) {
		return errors.New(`the task benchmark cannot remove its tasks from this backend; use Redis, etcd, "memory" or "raft:3"`)
	}
	if !r.ready[0].Tasks {
		return errors.New("the program that runs the pods has no task benchmark; use a newer build, or measure no tasks")
	}
	plan := r.w.taskPlan()
	var submitted [3]span
	due := 0
	for i, phase := range []taskPhase{plan.steady, plan.later, plan.now} {
		r.Progress("submitting %d tasks", phase.size())
		a, err := r.fleet.procs[0].call(ctx, request{Submit: &phase})
		if err != nil {
			return err
		}
		submitted[i] = a.Submitted
		if !phase.Later {
			due += phase.size()
			if err := r.fleet.awaitExecutions(ctx, due, time.Now().Add(r.maxLifetime())); err != nil {
				return err
			}
		}
	}
	r.window.To = r.now()
	if err := r.settle(ctx); err != nil {
		return err
	}
	records, err := r.fleet.taskRecords(r.dir)
	if err != nil {
		return err
	}
	rep.Measures, rep.Notes = plan.measures(records, submitted[1], submitted[2]), r.problems
	err = r.end()
	if m := r.target.meter(); m != nil && err == nil {
		rep.Facts, err = m.Facts(ctx)
	}
	return err
}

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

// measures compares the handlers' records with the plan. The spans are the periods in which the
// tasks of the later and now phases were submitted.
func (p *taskPlan) measures(records []record, later, now span) figure.Measures {
	first := map[int]record{} // the earliest execution of each task
	unexpected := 0
	for _, x := range records {
		n := int(x.job)
		if !p.steady.has(n) && !p.now.has(n) {
			unexpected++
		} else if old, again := first[n]; !again || x.start < old.start {
			first[n] = x
		}
	}
	var delays []time.Duration
	ran, last := 0, now.To
	for n, x := range first {
		switch {
		case p.now.has(n):
			ran++
			if start := nanoTime(x.start); start.After(last) {
				last = start
			}
		case n >= p.warmup:
			delays = append(delays, max(time.Duration(x.start-x.fire), 0))
		}
	}
	expected, executions := p.steady.size()+p.now.size(), len(records)-unexpected
	m := figure.Measures{
		figure.Expected: float64(expected), figure.Executions: float64(executions), figure.Unexpected: float64(unexpected),
		figure.Missing: float64(expected - len(first)), figure.Duplicates: float64(executions - len(first)),
		figure.TasksLater: float64(p.later.size()) / later.length().Seconds(),
		figure.TasksNow:   float64(ran) / last.Sub(now.From).Seconds(),
	}
	if len(delays) > 0 {
		sortDurations(delays)
		m[figure.TaskDelayP50], m[figure.TaskDelayP99] = millis(quantile(delays, 0.5)), millis(quantile(delays, 0.99))
	}
	return m
}
