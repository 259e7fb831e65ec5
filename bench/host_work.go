package bench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// put stores jobs that fire within bounds and returns how long that took.
func (h *host) put(ctx context.Context, bounds span) (time.Duration, error) {
	begun := time.Now()
	s, err := h.client()
	if err != nil {
		return 0, err
	}
	jobs := h.config.Workload.jobs(h.config.Run, bounds)
	parts := slices.Collect(slices.Chunk(jobs, (len(jobs)+putters-1)/putters))
	if err := inParallel(len(parts), func(i int) error { return s.Put(ctx, parts[i]...) }); err != nil {
		return 0, fmt.Errorf("store the jobs: %w", err)
	}
	return time.Since(begun), nil
}

// measure waits for the window to end and returns the CPU time and store calls used during it. If
// late is not nil, measure returns early once more than *late triggers have started late.
func (h *host) measure(ctx context.Context, window span, late *int) (*usage, error) {
	watch := &lateWatch{}
	if late != nil {
		watch = newLateWatch(window, *late)
		for _, p := range h.pods {
			p.late.Store(watch)
		}
	}
	if err := wait(ctx, time.Until(window.From)); err != nil {
		return nil, err
	}
	lag := time.Since(window.From)
	before, known := cpuTime()
	h.store.take() // discards the calls before the window
	end := time.NewTimer(time.Until(window.To))
	defer end.Stop()
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-watch.over:
		return &usage{Lost: true}, nil
	case <-end.C:
	}
	lag = max(lag, time.Since(window.To))
	after, stillKnown := cpuTime()
	return &usage{CPU: (after - before).Seconds(), Known: known && stillKnown, Lag: lag.Seconds(), Store: h.store.take(), Timed: int(watch.inTime.Load())}, nil
}

// finish drains the pods and writes their execution records to disk.
func (h *host) finish() (*stopResponse, error) {
	h.stop()
	h.done.Wait()
	h.stopped = true
	a := &stopResponse{}
	for i, p := range h.pods {
		n := h.config.Pods[i]
		if p.err != nil {
			a.Trouble = append(a.Trouble, fmt.Sprintf("%s stopped with an error: %v", podName(n), p.err))
		}
		if err := p.recorder.write(recordsPath(h.config.Dir, n)); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// explain returns the engine's totals and the causes of the missing triggers.
func (h *host) explain(ctx context.Context, missing fireTimes) (response, error) {
	client, err := h.client()
	if err != nil {
		return response{}, err
	}
	counts, err := h.count(ctx, client)
	if err != nil {
		return response{}, err
	}
	causes, err := classifyMissing(ctx, client, h.config.Run, missing)
	return response{Counts: counts, Causes: causes}, err
}

// count adds up the outcome counters of all jobs of the run.
func (h *host) count(ctx context.Context, client *core.Scheduler) (*core.Counts, error) {
	sum := &core.Counts{}
	for job, err := range client.Jobs(ctx, core.JobQuery{Queue: h.config.Run}) {
		if err != nil {
			return nil, err
		}
		sum.Fires += job.Counts.Fires
		sum.Pending += job.Counts.Pending
		sum.Succeeded += job.Counts.Succeeded
		sum.Failed += job.Counts.Failed
		sum.TimedOut += job.Counts.TimedOut
		sum.Cancelled += job.Counts.Cancelled
		sum.Lost += job.Counts.Lost
		sum.SkippedMisfire += job.Counts.SkippedMisfire
		sum.SkippedOverlap += job.Counts.SkippedOverlap
	}
	return sum, nil
}

// client returns a scheduler that is used only as an API client. Its store calls are not counted.
func (h *host) client() (*core.Scheduler, error) {
	return core.New(h.store.Store, &core.Options{Name: "bench", Logger: h.log})
}
