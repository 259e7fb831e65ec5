package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// costRate is the number of tasks per second in a cost workload.
const costRate = 300

func costSpec(pods int) taskLoadSpec {
	const tasks = 10 * costRate
	return taskLoadSpec{
		name: fmt.Sprint("cost-", pods), tasks: tasks, run: (*taskLoadRun).cost, raftClients: true, metered: true,
		dispatch: dispatchSpec{pods: pods, workers: 10, warmup: 8 * time.Second, window: 5 * time.Second, taskLength: 5 * time.Millisecond},
	}
}

// cost measures the load that the pods put on the store, first while they are idle and then while
// tasks arrive at a steady rate.
func (r *taskLoadRun) cost(ctx context.Context) error {
	if err := r.startPods(ctx, r.w.Warmup); err != nil {
		return err
	}
	idle, period, err := r.storeUsage(ctx, func() error { return wait(ctx, r.w.Window) })
	if err != nil {
		return err
	}
	r.measures[figure.IdleStoreCPU] = 100 * idle.CPU / period.length().Seconds()
	r.measures[figure.IdleBytesOut] = float64(idle.BytesOut) / period.length().Seconds()

	busy, period, err := r.storeUsage(ctx, func() error {
		return r.runPhase(ctx, taskPhase{To: r.w.Tasks, Rate: costRate, Length: r.w.taskLoad().dispatch.taskLength})
	})
	if err != nil {
		return err
	}
	ran, err := r.finish(ctx, r.submitted)
	if err != nil || len(ran) < r.submitted {
		return err // the cost of the tasks that did not run is unknown
	}
	r.measures[figure.TaskStoreCPU] = 1000 * busy.CPU / float64(len(ran))
	r.measures[figure.TaskBytesOut] = float64(busy.BytesOut) / float64(len(ran))
	setRate(r.measures, figure.TasksRun, len(ran), period)
	return nil
}
