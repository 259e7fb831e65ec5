package bench

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// mixedLoad names the default task workload. Reports and the requests to pods and peers identify it
// by an empty TaskLoad, which is what earlier releases expect.
const mixedLoad = "mixed"

// A taskPlan divides the tasks of a run into phases. The tasks are numbered in order.
type taskPlan struct {
	warmup int // tasks at the start of the steady phase whose delay is not measured

	steady, later, now taskPhase
}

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

// mixed runs the three phases that [RunTasks] describes.
func (r *taskLoadRun) mixed(ctx context.Context) error {
	plan := r.w.taskPlan()
	var submitted [3]span
	due := 0
	for i, phase := range []taskPhase{plan.steady, plan.later, plan.now} {
		r.Progress("submitting %d tasks", phase.size())
		a, err := r.producer.call(ctx, request{Submit: &phase})
		if err != nil {
			return err
		}
		submitted[i] = a.Submitted
		if !phase.Later {
			due += phase.size()
			if err := r.pods.awaitExecutions(ctx, due, time.Now().Add(r.maxLifetime())); err != nil {
				return err
			}
		}
	}
	r.window.To = r.now()
	if err := r.settle(ctx); err != nil {
		return err
	}
	records, err := r.pods.taskRecords(r.dir)
	if err != nil {
		return err
	}
	r.measures = plan.measures(records, submitted[1], submitted[2])
	return r.end()
}

// measures compares the handlers' records with the plan. The spans are the periods in which the
// tasks of the later and now phases were submitted.
func (p *taskPlan) measures(records []record, later, now span) figure.Measures {
	due := slices.DeleteFunc(slices.Clone(records), func(x record) bool { return !p.steady.has(int(x.job)) && !p.now.has(int(x.job)) })
	first := firstExecutions(due)
	var delays []time.Duration
	ran, last := 0, now.To
	for _, x := range first {
		switch n := int(x.job); {
		case p.now.has(n):
			ran++
			if start := nanoTime(x.start); start.After(last) {
				last = start
			}
		case n >= p.warmup:
			delays = append(delays, max(time.Duration(x.start-x.fire), 0))
		}
	}
	expected, executions := p.steady.size()+p.now.size(), len(due)
	m := figure.Measures{
		figure.Expected: float64(expected), figure.Executions: float64(executions), figure.Unexpected: float64(len(records) - len(due)),
		figure.Missing: float64(expected - len(first)), figure.Duplicates: float64(executions - len(first)),
		figure.TasksLater: float64(p.later.size()) / later.length().Seconds(),
		figure.TasksNow:   float64(ran) / last.Sub(now.From).Seconds(),
	}
	setTaskDelays(m, delays)
	return m
}
