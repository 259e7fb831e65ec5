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

const (
	sweepBytes = 2 << 20 // the store may truncate a page of this many bytes

	// sweepBackoff is the interval between sweeps while the pod or the store is overloaded.
	sweepBackoff = time.Second

	// Limits on the time and pages that one sweep spends on a backlog, so that the store has
	// capacity left for claims.
	backlogTime  = assign.SweepInterval / 2
	backlogPages = 40

	// A sweep that finds work in this many pages of entries older than backlogAge calls
	// readBacklogs.
	largeBacklogPages = 4
	backlogAge        = 2 * clock.Second

	// sweepOverlap is how far a scan overlaps the previous one, to allow for clock skew.
	sweepOverlap = 2 * clock.Second

	// cheapFullScan is the longest that a full scan may take and still run on every sweep. A slower
	// full scan is repeated only after fullScanBackoffFactor times its duration.
	cheapFullScan         = 10 * time.Millisecond
	fullScanBackoffFactor = 50

	// stuckAfter is how long an entry may remain the oldest before the sweeper assumes that no pod
	// can run it.
	stuckAfter = 30 * time.Second
)

// A sweeper scans one queue for due entries that no pod has claimed. It guarantees that every fire
// time is found (R14). In normal operation it finds nothing.
//
// Some stores also iterate over deleted entries, as etcd does until compaction. A full scan from
// the start of the due index can then be slow. In that case most scans are incremental and start
// where the previous one ended, and full scans cover a few stripes at a time.
type sweeper struct {
	reader *dueReader
	queue  *queueState
	epoch  *string // the store epoch to which the other fields apply

	substitutes substituteRanking

	page        storetype.DueQuery // query for the next page; nil Stripes starts a new scan
	recent      storetype.DueQuery // query for the next page of recent entries; see readRecent
	oldPages    int                // consecutive pages of a backlog that had work for this pod
	foundWork   bool               // the last page had work for this pod
	began       clock.Micros       // when the current scan started
	clearedUpTo clock.Micros       // the last complete scan left no entries due before this time

	scanOldest clock.Micros  // due time of the oldest entry found by the current scan; 0 if none
	oldest     clock.Micros  // due time of the oldest entry found by the previous scan
	since      time.Duration // monotonic time at which oldest last changed
	stuck      clock.Micros  // entries due at or before this time do not rewind the scan

	fullPage     storetype.DueQuery // query for the next page of the full scan
	stripe       int                // first stripe of the next full scan
	stripeCost   time.Duration      // time that a full scan takes per stripe, excluding roundTrip
	roundTrip    time.Duration      // duration of an incremental scan, roughly the round-trip time to the store
	nextFullScan time.Duration      // earliest monotonic time for the next full scan

	nextRound      time.Duration // until this monotonic time, the pod reads only its share of the stripes
	nextWholeShare time.Duration // like nextFullScan, for that share
}

// sweep scans each queue every assign.SweepInterval until ctx ends. It pauses during idle periods.
func (r *dueReader) sweep(ctx context.Context) {
	sweeps := make([]*sweeper, len(r.pod.opts.Queues))
	for i := range sweeps {
		sweeps[i] = &sweeper{reader: r, queue: &r.pod.shared.queues[i]}
	}
	nextIdleCheck := time.Duration(0)
	for ctx.Err() == nil {
		now := r.pod.clock.Now()
		slept := r.pod.shared.idle.sleep(ctx, now, 2*clock.FromDuration(assign.SweepInterval), nextIdleCheck-now.Mono)
		if !slept {
			clock.Sleep(ctx, assign.SweepInterval)
			if r.pod.shared.overload.Load() {
				clock.Sleep(ctx, sweepBackoff-assign.SweepInterval)
			}
		}
		if !r.refreshView() {
			continue
		}

		now = r.pod.clock.Now()
		if now.Mono >= nextIdleCheck && !slices.ContainsFunc(sweeps, (*sweeper).fullScanIsSlow) {
			nextIdleCheck = now.Mono + r.checkIdle(ctx, now)
		}
		if r.pod.shared.idle.covers(now.Store + 2*clock.FromDuration(assign.SweepInterval)) {
			continue
		}

		for _, s := range sweeps {
			if !r.pod.onHold(s.queue.name) {
				s.sweep(ctx)
			}
		}
	}
}

// round reads one page, and continues through a backlog while the pages have work for this pod. A
// backlog builds up when a pod dies or when no pod is running. A pod that is behind with its own
// entries reads only one page. Otherwise every pod would read the whole backlog after a store
// outage.
func (s *sweeper) round(ctx context.Context) {
	pod := s.reader.pod
	behind := pod.shared.behind.Load()
	end := pod.clock.Now().Mono + backlogTime
	for range backlogPages {
		s.scan(ctx)
		if s.foundLargeBacklog() {
			break
		}
		moreWork := s.foundWork && s.page.Stripes != nil
		if behind || !moreWork || pod.clock.Now().Mono >= end {
			break
		}
	}
	if !behind && !s.foundWork && s.page.Stripes != nil {
		s.readRecent(ctx)
	}
}

// foundLargeBacklog reports whether the last pages were all old and had work for this pod. If so,
// it asks readBacklogs to read the rest.
func (s *sweeper) foundLargeBacklog() bool {
	s.oldPages++
	if !s.foundWork || s.page.Stripes == nil || clock.FromTime(s.page.From) > s.reader.pod.clock.StoreTime()-backlogAge {
		s.oldPages = 0
	}
	if s.oldPages < largeBacklogPages {
		return false
	}
	clock.Signal(s.queue.backlog)
	return true
}

// readRecent reads one page of the entries that became due recently, if the scan is still far from
// them. A long backlog that this pod cannot run, such as jobs without a handler, would otherwise
// delay the recovery of other jobs.
func (s *sweeper) readRecent(ctx context.Context) {
	from := (s.reader.pod.clock.Now().Store - sweepOverlap).Time()
	if s.page.From.After(from) {
		return
	}
	if s.recent.Stripes == nil {
		s.recent = storetype.DueQuery{Stripes: s.page.Stripes, From: from}
	}
	s.read(ctx, &s.recent)
}

// scan reads one page of due entries. If full scans are cheap, each scan starts at the beginning of
// the index. Otherwise it covers only recent entries and occasionally also calls fullScan.
func (s *sweeper) scan(ctx context.Context) {
	if epoch := s.reader.pod.shared.epoch.Load(); epoch != s.epoch {
		// A rollback can restore entries older than the last scan.
		*s = sweeper{reader: s.reader, queue: s.queue, epoch: epoch}
	}

	now := s.reader.pod.clock.Now()
	cheap := !s.fullScanIsSlow()
	full := false
	if s.page.Stripes == nil {
		s.began = now.Store
		s.page = storetype.DueQuery{Stripes: s.reader.pod.allStripes, From: time.Unix(0, 0).UTC()}
		full = cheap || s.clearedUpTo == 0
		if !full {
			s.page.From = (s.clearedUpTo - sweepOverlap).Time()
		}
	}

	s.foundWork = false
	ok := s.read(ctx, &s.page)
	after := s.reader.pod.clock.Now()
	if !ok {
		return // the duration of a failed read is not a useful measurement
	}
	if s.page.Stripes == nil {
		s.clearedUpTo = s.began
		s.rewind(after.Mono)
	}

	took := after.Mono - now.Mono
	if full {
		s.stripeCost = max(0, took-s.roundTrip) / time.Duration(s.reader.pod.stripes)
	} else {
		// Raise the estimate gradually, so that one slow response has little effect.
		s.roundTrip = min(took, s.roundTrip+s.roundTrip/8)
		if s.roundTrip == 0 {
			s.roundTrip = took
		}
	}
	if !cheap && after.Mono >= s.nextFullScan {
		s.fullScan(ctx, after.Mono)
	}
}

// fullScanIsSlow reports whether a full scan of all stripes would take longer than cheapFullScan.
func (s *sweeper) fullScanIsSlow() bool {
	return s.stripeCost*time.Duration(s.reader.pod.stripes) > cheapFullScan
}

// fullScan reads one page from the beginning of the index, for as many stripes as fit into
// cheapFullScan.
func (s *sweeper) fullScan(ctx context.Context, now time.Duration) {
	if s.fullPage.Stripes == nil {
		n := max(1, int(cheapFullScan/max(s.stripeCost, 1)))
		s.stripe %= s.reader.pod.stripes
		s.fullPage = storetype.DueQuery{Stripes: s.reader.stripes(s.stripe, n), From: time.Unix(0, 0).UTC()}
		s.stripe += len(s.fullPage.Stripes)
	}

	n := len(s.fullPage.Stripes)
	if !s.read(ctx, &s.fullPage) {
		return
	}
	took := s.reader.pod.clock.Now().Mono - now
	s.stripeCost = max(0, took-s.roundTrip) / time.Duration(n)
	s.nextFullScan = now + fullScanBackoffFactor*took
	if s.page.Stripes == nil {
		s.rewind(now)
	}
}

// rewind makes the next scan start at the oldest entry that this scan found. That entry may still
// be unclaimed, because the pods that saw it may not have been allowed to take it yet.
func (s *sweeper) rewind(now time.Duration) {
	oldest := s.scanOldest
	s.scanOldest = 0
	if oldest == 0 {
		return
	}
	if oldest != s.oldest {
		s.oldest = oldest
		s.since = now
	}
	if now-s.since > stuckAfter {
		s.stuck = oldest
		return
	}
	s.clearedUpTo = min(s.clearedUpTo, oldest+sweepOverlap)
}

// read reads one page of overdue entries and reports whether it succeeded. It advances query to the
// next page, or resets query after the last page. Paging is needed because a full page of other
// pods' entries could hide the entries behind it.
func (s *sweeper) read(ctx context.Context, query *storetype.DueQuery) bool {
	r := s.reader
	now := r.pod.clock.Now().Store
	query.Queue = s.queue.name
	query.Limit = pageSize
	query.To = (now + 1).Time()
	if simswitch.BreakSweep {
		query.To = query.To.Add(-2 * time.Second)
	}
	recs, err := r.pod.store.Due(ctx, *query)
	if err != nil {
		r.reportError(err)
		*query = storetype.DueQuery{}
		return false
	}

	session := r.pod.fleet.sessions.Session().ID
	grace := clock.Micros(r.pod.shared.grace.Load())
	mine := make([]storetype.Record, 0, len(recs))
	var others []storetype.Record
	size := 0
	for i := range recs {
		size += len(recs[i].State)
		due := clock.FromTime(recs[i].Due)
		oldestSoFar := s.scanOldest == 0 || due < s.scanOldest
		if due > s.stuck && oldestSoFar {
			s.scanOldest = due
		}
		if r.assigner.MayTake(&recs[i], session, now, grace) || hasAssignedRunIn(&recs[i], session) {
			mine = append(mine, recs[i])
		} else if now-due >= grace {
			others = append(others, recs[i])
		}
	}

	s.foundWork = r.post(ctx, mine) || s.foundWork
	s.foundWork = s.takeMisassigned(ctx, others, session, now) || s.foundWork

	lastPage := len(recs) < pageSize && size < sweepBytes
	// Stop at entries that are less than a grace period overdue. They are probably being claimed,
	// and if they are not, the next scan must not skip them.
	if lastPage || now-clock.FromTime(recs[len(recs)-1].Due) < grace {
		*query = storetype.DueQuery{}
		return true
	}
	last := recs[len(recs)-1]
	query.From = last.Due
	query.AfterKey = last.Key
	return true
}
