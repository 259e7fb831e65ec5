package bench

import (
	"context"
	"time"
)

// A memorySample is the memory in use at one moment, in bytes.
type memorySample struct {
	pods   int64
	server int64 // 0 if there is no server or it does not report its memory
}

// measureIdle stores jobs that are not due, and measures their memory and the idle load.
func (r *run) measureIdle(ctx context.Context) error {
	if r.w.Idle == 0 {
		return nil
	}
	if err := r.sampleMemory(ctx); err != nil {
		return err
	}
	from := r.now().Add(farFuture).Truncate(time.Second)
	if err := r.putWithin(ctx, span{From: from, To: from.Add(farFuture)}); err != nil {
		return err
	}
	r.stored = float64(r.w.Jobs) / r.took.Seconds()
	if err := r.sampleMemory(ctx); err != nil {
		return err
	}
	begin := ceilSecond(r.now().Add(settleIdle(r.w.Idle)))
	r.Progress("measuring idle load for %v", r.w.Idle)
	r.idle = &measured{From: begin, To: begin.Add(r.w.Idle)}
	return r.measure(ctx, r.idle)
}

// idleBackoffTime is how long idle pods take to reach their slowest polling rate.
const idleBackoffTime = 12 * time.Second

// settleIdle returns how long to wait before the idle measurement. The wait is idleBackoffTime, or
// less for a short measurement.
func settleIdle(idle time.Duration) time.Duration {
	return max(time.Second, min(idle, idleBackoffTime))
}

// sampleMemory records the current memory use of the pods and the server.
func (r *run) sampleMemory(ctx context.Context) error {
	responses, err := r.fleet.callAll(ctx, func(int) request { return request{Weigh: true} })
	if err != nil {
		return err
	}
	var w memorySample
	for _, a := range responses {
		w.pods += a.Weight
	}
	server, err := readMeter(ctx, r.target.meter())
	if err != nil {
		return err
	}
	w.server = server.Memory
	r.memorySamples = append(r.memorySamples, w)
	return nil
}

// Memory reports how much memory the stored jobs use in the pods and in the store. Values that
// could not be measured are omitted.
type Memory struct {
	Pods        int64    `json:"pods_bytes"` // total for all pods, with the jobs stored
	PodsPerJob  *float64 `json:"pods_bytes_per_job,omitempty"`
	Store       int64    `json:"store_bytes,omitempty"`
	StorePerJob *float64 `json:"store_bytes_per_job,omitempty"`
}

// memory returns the memory added by the jobs, or nil if memory was not sampled.
func (r *run) memory() *Memory {
	if len(r.memorySamples) == 0 {
		return nil
	}
	before, after := r.memorySamples[0], r.memorySamples[1]
	m := &Memory{Pods: after.pods, Store: after.server, PodsPerJob: growthPerJob(before.pods, after.pods, r.w.Jobs)}
	if after.server > 0 {
		m.StorePerJob = growthPerJob(before.server, after.server, r.w.Jobs)
	}
	return m
}

// growthPerJob returns the memory growth per job. A decrease counts as zero, because with few jobs
// the growth is smaller than normal fluctuation.
func growthPerJob(before, after int64, jobs int) *float64 {
	return divide(float64(max(after-before, 0)), jobs)
}
