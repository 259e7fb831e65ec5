package pod

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	minDeepScanRest = 5 * time.Second
	maxDeepScanRest = 10 * time.Minute
)

// A deepScan reads the long lines whole. It finds the tasks that wait behind another lane or behind
// tasks that no pod can run, and those whose deadline has passed. Its passes are slow and rare, unless
// the pod may have missed such a task.
type deepScan struct {
	scanPace

	pending  []storetype.DueQuery // the next page of each line in this pass
	urgent   bool                 // the current pass follows a request
	nextPass time.Duration        // the earliest time for a requested pass
}

// deepScanSignals lets the scan of the heads steer the deepScan.
type deepScanSignals struct {
	wake      chan struct{}
	lines     atomic.Pointer[[]lane.Line] // the long lines; set before the first signal or request
	requested atomic.Bool                 // the pod may have missed a task since the latest pass began
}

// scanLongLines passes the entries that it finds to the event loop until ctx ends. A pass in progress
// does not satisfy a request, because it may be past the missed task.
func (r *dueReader) scanLongLines(ctx context.Context) {
	s, signals := &deepScan{}, &r.pod.shared.scan
	for ctx.Err() == nil {
		if len(s.pending) > 0 && signals.active.Load() {
			clock.Sleep(ctx, s.readPage(ctx, r))
			continue
		}
		if signals.deep.requested.Load() && signals.active.Load() {
			clock.Sleep(ctx, s.nextPass-r.pod.clock.Now().Mono)
			s.begin(r.pod)
			continue
		}
		select {
		case <-ctx.Done():
		case <-signals.deep.wake:
			if r.pod.clock.Now().Mono >= s.restsUntil {
				s.begin(r.pod)
			}
		}
	}
}

func (s *deepScan) begin(pod *Pod) {
	signals := &pod.shared.scan.deep
	*s = deepScan{urgent: signals.requested.Swap(false), nextPass: pod.clock.Now().Mono}
	for _, line := range *signals.lines.Load() {
		if stripes := pod.stripesToSearch(line); len(stripes) > 0 {
			query := lane.Query(line.Start(), (line + 1).Start())
			query.Stripes = stripes
			query.Limit = simswitch.ScanPage
			s.pending = append(s.pending, query)
		}
	}
}

// readPage continues with the next line, and returns the pause before the next page. The lines take
// turns, so that a long one delays no others.
func (s *deepScan) readPage(ctx context.Context, r *dueReader) time.Duration {
	began, query := r.pod.clock.Now().Mono, s.pending[0]
	recs, err := r.due(ctx, query)
	if err != nil {
		r.reportScanError(err)
		return assign.SweepInterval
	}
	s.pending = s.pending[1:]
	if len(recs) > 0 {
		query.From = recs[len(recs)-1].Due
		query.AfterKey = recs[len(recs)-1].Key
		s.pending = append(s.pending, query)
		r.postScanned(ctx, recs, r.observe(recs), noLine)
	}

	now := r.pod.clock.Now().Mono
	s.unpaced += len(recs)
	s.nextPass += scanRestRatio * (now - began)
	if len(s.pending) == 0 {
		s.pace(now, minDeepScanRest, maxDeepScanRest)
		return 0
	}
	return s.pauseAfter(r.pod, now-began)
}

// pauseAfter returns the pause after a page that has taken the given time.
func (s *deepScan) pauseAfter(pod *Pod, took time.Duration) time.Duration {
	rest := min(scanRestRatio*took, time.Second)
	switch status := pod.self.published.Load(); {
	case !s.urgent && !pod.shared.scan.deep.requested.Load():
		return max(rest, assign.SweepInterval)
	case status != nil && status.backlog: // a missed task would get only its share of the workers
		return max(rest, time.Millisecond)
	}
	return min(took, rest)
}

// stripesToSearch returns the stripes in which a line can hold tasks that this pod owns. Every line has
// a pod that searches all stripes. Any goroutine may call it.
func (pod *Pod) stripesToSearch(line lane.Line) (stripes []int) {
	for name := range pod.handlers {
		for handler := range jobdef.HandlerVariants(name) {
			for _, queue := range pod.opts.Queues {
				share := pod.sharedShareOf(queue, handler)
				if share.OwnsLine(line) {
					return pod.allStripes
				}
				if _, hasLane := line.PlainLane(queue, handler); hasLane {
					stripes = append(stripes, share.Stripes...)
				}
			}
		}
	}
	slices.Sort(stripes)
	return slices.Compact(stripes)
}
