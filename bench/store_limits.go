package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// A loadShape is a combination of concurrency and batch size.
type loadShape struct{ callers, batch int } // callers is per process

// loadShapes returns the loads to try, from small to large batches. The fastest one differs between
// stores.
func loadShapes() []loadShape { return []loadShape{{1, 128}, {2, 256}, {4, 500}} }

// MeasureLimits measures a store's throughput and commit latency without running a scheduler. It
// runs a series of load tests with different batch sizes and concurrency. The length argument is
// the duration of each test.
//
// MeasureLimits starts one client process for each pod in the workload. With the memory store, it
// starts only one process.
func MeasureLimits(ctx context.Context, c Config, w Workload, length time.Duration) (Result, error) {
	if err := w.Validate(); err != nil {
		return Result{}, err
	}
	r := newRun(c, w)
	r.bare = true
	return r.withCluster(ctx, func(ctx context.Context) (Result, error) { return r.limits(ctx, length) })
}

// limits measures the latency of sequential single changes, and the throughput and CPU time of the
// fastest load.
func (r *run) limits(ctx context.Context, length time.Duration) (Result, error) {
	r.Progress("measuring single commits")
	one, _, err := r.measureLoad(ctx, loadShape{1, 1}, length, 1)
	if err != nil {
		return Result{}, err
	}
	m := figure.Measures{figure.LimitRate: 0, figure.CommitP50: one[0].P50, figure.CommitP99: one[0].P99}
	var notes []string
	for _, by := range loadShapes() {
		r.Progress("measuring batches of %d with %d callers in each of %d processes", by.batch, by.callers, len(r.fleet.procs))
		responses, cpu, err := r.measureLoad(ctx, by, length, len(r.fleet.procs))
		if err != nil {
			return Result{}, err
		}
		rate, changes := 0.0, 0
		for _, a := range responses {
			rate += float64(a.Changes) / a.Seconds
			changes += a.Changes
		}
		if rate > m[figure.LimitRate] {
			m[figure.LimitRate], m[figure.LimitCPU] = rate, 2000*cpu/float64(changes)
			notes = []string{fmt.Sprintf("fastest with %d callers and batches of %d", by.callers*len(responses), by.batch)}
		}
	}
	if m[figure.LimitCPU] == 0 { // the platform does not report CPU time
		delete(m, figure.LimitCPU)
	}
	return Result{Measures: m, Notes: notes}, nil
}

// measureLoad runs a load on the given number of processes. It returns their responses and the
// total CPU seconds used by those processes and the server.
func (r *run) measureLoad(ctx context.Context, by loadShape, length time.Duration, processes int) (responses []*limitResponse, cpu float64, err error) {
	if _, err = r.sendLoad(ctx, by, 0, processes); err != nil {
		return nil, 0, err
	}
	server, _, err := r.storeUsage(ctx, func() (err error) {
		responses, err = r.sendLoad(ctx, by, length, processes)
		return err
	})
	if err != nil {
		return nil, 0, err
	}
	cpu = server.CPU
	for _, a := range responses {
		cpu += a.CPU
	}
	return responses, cpu, nil
}

// sendLoad makes the given number of processes send batches for the duration length. A length of 0
// only creates the records.
func (r *run) sendLoad(ctx context.Context, by loadShape, length time.Duration, processes int) ([]*limitResponse, error) {
	all, err := r.fleet.callAll(ctx, func(i int) request {
		o := &limitRequest{Batch: by.batch, For: length}
		if i < processes {
			o.Callers = by.callers
		}
		return request{Limit: o}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot measure the store's limits: %w", err)
	}
	responses := make([]*limitResponse, processes)
	for i, a := range all[:processes] {
		if responses[i] = a.Limit; a.Limit == nil {
			return nil, errors.New("a child process did not return its measurement of the store's limits")
		}
	}
	return responses, nil
}
