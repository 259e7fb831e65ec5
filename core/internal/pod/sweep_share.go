package pod

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

// maxPollInterval is the longest result of pollInterval.
const maxPollInterval = 3 * time.Second

// pollInterval returns how often the pod polls all stripes for the work that is not its own, or whose
// notification was lost (R58). The interval grows with a large fleet, so that the polls of all pods
// together stay as frequent as in a small one.
func (pod *Pod) pollInterval() time.Duration {
	view := pod.shared.view.Load()
	if !view.Large() {
		return assign.SweepInterval
	}
	scaled := assign.SweepInterval * time.Duration(len(view.All)) / time.Duration(simswitch.SmallFleet)
	return max(assign.SweepInterval, min(scaled, maxPollInterval, pod.opts.SessionTTL/4))
}

// sweep reads the pod's share of the stripes. It reads all of them if that is due, if a scan is in
// progress, or if the share has a backlog.
func (s *sweeper) sweep(ctx context.Context) {
	pod := s.reader.pod
	now := pod.clock.Now()
	if now.Mono >= s.nextRound || s.page.Stripes != nil || !s.readShare(ctx, now) {
		s.round(ctx)
		s.nextRound = now.Mono + pod.pollInterval()
	}
}

// readShare reads one page of the stripes in which the pod may take overdue entries, and reports
// whether that page was the last.
func (s *sweeper) readShare(ctx context.Context, now clock.Reading) bool {
	r := s.reader
	session := r.pod.SessionID()
	stripes := r.assigner.SweepStripes(s.queue.name, session, now.Store, clock.Micros(r.pod.shared.grace.Load()))
	if ranking := s.substituteRanking(session); ranking.needed {
		stripes = append(stripes, ranking.assigner.ForBacklog(s.queue.name, now.Store).PrimaryStripes(session)...)
		slices.Sort(stripes)
	}
	if len(stripes) == 0 {
		return true
	}

	query := storetype.DueQuery{Stripes: slices.Compact(stripes), From: time.Unix(0, 0).UTC()}
	whole := !s.fullScanIsSlow() || s.clearedUpTo == 0 || now.Mono >= s.nextWholeShare
	if !whole {
		query.From = (s.clearedUpTo - sweepOverlap).Time()
	}
	if s.read(ctx, &query) && whole {
		s.nextWholeShare = now.Mono + fullScanBackoffFactor*(r.pod.clock.Now().Mono-now.Mono)
	}
	return query.Stripes == nil
}
