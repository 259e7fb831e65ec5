package pod

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
)

const (
	minDeepScanRest = 30 * time.Second
	maxDeepScanRest = 10 * time.Minute
	deepScanPage    = 500

	// An urgent pass reads several pages in a round. It stops early on a slow store, because a long
	// round delays the next one.
	urgentDeepPages = 8
	urgentDeepTime  = assign.SweepInterval / scanRestRatio
)

// A deepScan visits every entry, to find a lane that is hidden behind another lane in the same line.
// Its passes are slow and rare, unless the pod may have missed such a lane.
type deepScan struct {
	region    regionScan
	requested bool // the pod may have missed a lane since the latest pass began
	urgent    bool // the current pass follows a request
}

// request schedules an urgent pass. A pass in progress does not count, because it may be past the
// line of the missed lane.
func (s *deepScan) request(now time.Duration) {
	s.requested = true
	s.region.restsUntil = min(s.region.restsUntil, now+minDeepScanRest)
}

// advance reads the pages of one round. A pod whose tasks already wait for workers reads only one.
func (s *deepScan) advance(ctx context.Context, r *dueReader) error {
	began := r.pod.clock.Now().Mono
	if began < s.region.restsUntil {
		return nil
	}
	if !s.region.inPass() {
		s.urgent = s.requested
		s.requested = false
	}

	pages := 1
	status := r.pod.self.published.Load()
	backlogged := status != nil && status.backlog
	if (s.urgent || s.requested) && !backlogged {
		pages = urgentDeepPages
	}
	for range pages {
		if err := s.region.advance(ctx, r, 1); err != nil {
			return err
		}
		now := r.pod.clock.Now().Mono
		if !s.region.inPass() {
			s.rest(now)
			break
		}
		if now-began >= urgentDeepTime {
			break
		}
	}
	return nil
}

// rest delays the next pass.
func (s *deepScan) rest(now time.Duration) {
	longest := maxDeepScanRest
	if s.requested {
		longest = minDeepScanRest
	}
	s.region.pace(now, minDeepScanRest, longest)
}
