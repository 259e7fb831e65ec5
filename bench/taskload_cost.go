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

// storeUsage returns the resources that the store uses while do runs, and that period.
func (r *taskLoadRun) storeUsage(ctx context.Context, do func() error) (Reading, span, error) {
	before, err := r.readStore(ctx)
	if err != nil {
		return Reading{}, span{}, err
	}
	from := time.Now()
	if err := do(); err != nil {
		return Reading{}, span{}, err
	}
	after, err := r.readStore(ctx)
	return after.minus(before), span{From: from, To: time.Now()}, err
}

// readStore returns the store's counters. Raft has no server to report them, so they come from the
// members' processes, which run no pods, and from the proxies in front of the members.
func (r *taskLoadRun) readStore(ctx context.Context) (Reading, error) {
	cluster, embedded := r.target.(*raftTarget)
	if !embedded {
		return readMeter(ctx, r.target.meter())
	}
	var total Reading
	for i, proxy := range cluster.proxies {
		a, err := r.fleet.procs[i].call(ctx, request{CPU: true})
		if err != nil {
			return Reading{}, fmt.Errorf("cannot read the CPU time of a Raft member: %w", err)
		}
		total.CPU += a.CPU
		total.BytesOut += proxy.ReplyBytes()
	}
	return total, nil
}
