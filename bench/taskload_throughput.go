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

// batchTasks is the number of tasks in one call of the batch workload.
const batchTasks = 10_000

// batch measures the rate of one producer that submits batches, while no pod runs tasks. A
// third-party scheduler gets the usual concurrent producers instead.
func (r *taskLoadRun) batch(ctx context.Context) error {
	n, period, err := r.submit(ctx, taskPhase{To: r.w.Tasks, Batch: batchTasks})
	setRate(r.measures, figure.TasksBatched, n, period)
	return err
}
