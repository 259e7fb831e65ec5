package pod

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/rules"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	minDeepScanRest = 5 * time.Second
	maxDeepScanRest = 10 * time.Minute
)

// A deepScan reads the long lines whole. It finds the tasks that wait behind another lane or behind
// tasks that no pod can run, and those whose deadline has passed. Its passes are slow and rare, unless
// the pod may have missed such a task and has idle workers.
type deepScan struct {
	scanPace

	pending   []storetype.DueQuery // the next page of each line in this pass
	requested bool                 // the pod may have missed a task since the latest pass began
	urgent    bool                 // the current pass follows a request
	readTime  time.Duration        // of the current pass
	nextPass  time.Duration        // the earliest time for a requested pass
}

// hurries reports whether the scan should continue without a pause.
func (s *deepScan) hurries(pod *Pod) bool {
	status := pod.self.published.Load()
	backlogged := status != nil && status.backlog
	if len(s.pending) == 0 {
		return !backlogged && s.requested && pod.clock.Now().Mono >= s.nextPass
	}
	return !backlogged && (s.urgent || s.requested)
}

// advance reads the pages of one round. A pass in progress does not satisfy a request, because it
// may be past the missed task.
func (s *deepScan) advance(ctx context.Context, r *dueReader, lines []lane.Line) error {
	began := r.pod.clock.Now().Mono
	if len(s.pending) == 0 && (began >= s.restsUntil || s.requested && began >= s.nextPass) {
		s.begin(r.pod, lines)
	}
	for page := 0; len(s.pending) > 0 && page < fastScanPages; page++ {
		if err := s.readPage(ctx, r); err != nil {
			return err
		}
		if !s.hurries(r.pod) || r.pod.clock.Now().Mono-began >= assign.SweepInterval {
			break
		}
	}
	return nil
}

func (s *deepScan) begin(pod *Pod, lines []lane.Line) {
	*s = deepScan{urgent: s.requested}
	for _, line := range lines {
		if pod.searchesLine(line) {
			query := lane.Query(line.Start(), (line + 1).Start())
			query.Stripes = pod.allStripes
			query.Limit = rules.ScanPage
			s.pending = append(s.pending, query)
		}
	}
}

// readPage continues with the next line. The lines take turns, so that a long one delays no others.
func (s *deepScan) readPage(ctx context.Context, r *dueReader) error {
	began, query := r.pod.clock.Now().Mono, s.pending[0]
	recs, err := r.due(ctx, query)
	if err != nil {
		return err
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
	s.readTime += now - began
	if len(s.pending) == 0 {
		s.nextPass = now + scanRestRatio*s.readTime
		s.pace(now, minDeepScanRest, maxDeepScanRest)
	}
	return nil
}

// searchesLine reports whether a line can hold tasks that this pod owns. Every line has such a pod.
// Any goroutine may call it.
func (pod *Pod) searchesLine(line lane.Line) bool {
	for name := range pod.handlers {
		for handler := range jobdef.HandlerVariants(name) {
			mayOwn := func(queue string) bool {
				_, hasLane := line.PlainLane(queue, handler)
				return hasLane || pod.sharedShareOf(queue, handler).OwnsLine(line)
			}
			if slices.ContainsFunc(pod.opts.Queues, mayOwn) {
				return true
			}
		}
	}
	return false
}
