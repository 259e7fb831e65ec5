package bench

import (
	"context"
	"errors"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// storeSettle is the time that Raft followers get to apply the log, and etcd to commit its batch.
const storeSettle = 300 * time.Millisecond

// size measures the growth of the store for each waiting and each finished task.
func (r *taskLoadRun) size(ctx context.Context) error {
	empty, err := r.storeBytes(ctx)
	if err != nil {
		return err
	}
	n, _, err := r.submit(ctx, taskPhase{To: r.w.Tasks})
	if err != nil {
		return err
	}
	waiting, err := r.storeBytes(ctx)
	if err != nil {
		return err
	}
	setIfKnown(r.measures, figure.WaitingBytes, growthPerJob(empty, waiting, n))

	if err := r.startPods(ctx, 0); err != nil {
		return err
	}
	ran, err := r.finish(ctx, n)
	if err != nil {
		return err
	}
	finished, err := r.storeBytes(ctx)
	if err == nil && len(ran) == n {
		setIfKnown(r.measures, figure.FinishedBytes, growthPerJob(empty, finished, n))
	}
	return err
}

// storeBytes returns the size of one copy of the store's data, including indexes and overhead.
func (r *taskLoadRun) storeBytes(ctx context.Context) (int64, error) {
	if err := wait(ctx, storeSettle); err != nil {
		return 0, err
	}
	switch t := r.target.(type) {
	case *raftTarget:
		a, err := r.fleet.procs[0].call(ctx, request{Heap: true})
		return a.Weight, err
	case *etcdTarget:
		return 0, errors.New(`the size workload compacts etcd, so it needs its own server; use the backend "etcd" with "--start"`)
	case *startedTarget:
		if etcd, ok := t.target.(*etcdTarget); ok {
			return etcd.compactedSize(ctx)
		}
	}
	reading, err := readMeter(ctx, r.target.meter())
	return reading.Memory, err
}
