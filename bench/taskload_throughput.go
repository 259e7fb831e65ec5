package bench

import (
	"context"

	"github.com/belfry-io/belfry/bench/figure"
)

// submitAndRun measures the rate from the first submit to the last start while the pods are running.
func (r *taskLoadRun) submitAndRun(ctx context.Context) error {
	if err := r.startPods(ctx, r.w.Warmup); err != nil {
		return err
	}
	n, period, err := r.submit(ctx, taskPhase{To: r.w.Tasks})
	if err != nil {
		return err
	}
	ran, err := r.finish(ctx, n)
	if len(ran) > 0 {
		setRate(r.measures, figure.TasksNow, len(ran), span{From: period.From, To: nanoTime(ran[len(ran)-1].start)})
	}
	return err
}

// drain stores a backlog before the pods start, and measures the rate from the first start to the last.
func (r *taskLoadRun) drain(ctx context.Context) error {
	n, _, err := r.submit(ctx, taskPhase{To: r.w.Tasks})
	if err != nil {
		return err
	}
	if err := r.startPods(ctx, 0); err != nil {
		return err
	}
	ran, err := r.finish(ctx, n)
	if len(ran) > 0 {
		setRate(r.measures, figure.TasksDrained, len(ran), span{From: nanoTime(ran[0].start), To: nanoTime(ran[len(ran)-1].start)})
	}
	return err
}

// enqueue measures the rate of a single producer while no pod runs tasks.
func (r *taskLoadRun) enqueue(ctx context.Context) error {
	n, period, err := r.submit(ctx, taskPhase{To: r.w.Tasks, Producers: 1})
	setRate(r.measures, figure.TasksEnqueued, n, period)
	return err
}
