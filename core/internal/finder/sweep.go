package finder

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	sweepBytes = 2 << 20 // the store may truncate a page of this many bytes

	// sweepBackoff is the interval between sweeps while the pod or the store is overloaded.
	sweepBackoff = time.Second

	// Limits on the time and pages that one sweep spends on a backlog, so that the store has
	// capacity left for claims.
	backlogTime  = assign.SweepInterval / 2
	backlogPages = 40

	// A sweep that finds work in this many pages of entries older than backlogAge hurries readBacklogs.
	largeBacklogPages = 4
	backlogAge        = 2 * clock.Second

	// sweepOverlap is how far a pass overlaps the previous one, to allow for clock skew.
	sweepOverlap = 2 * clock.Second

	// cheapFullScan is the longest that a scan from the start of the index may take and still run on
	// every sweep.
	cheapFullScan = 10 * time.Millisecond

	// stuckAfter is how long an entry may remain the oldest before the sweeper assumes that no pod
	// can run it.
	stuckAfter = 30 * time.Second
)

// A sweeper scans one queue for due entries that no pod has claimed. It guarantees that every fire
// time is found (R14). In normal operation it finds nothing.
//
// Some stores also iterate over deleted entries, as etcd does until compaction. A scan from the start of
// the index can then be slow. In that case the main scan starts where its previous pass ended, and the
// full scan covers the rest, a few stripes at a time.
type sweeper struct {
	*reader

	queue       *queueState
	epoch       string // to which the other fields apply
	substitutes substituteRanking

	main, recent, full scan
	nextMain, nextFull time.Duration

	oldPages    int          // consecutive pages of a backlog that had work for this pod
	began       clock.Micros // when the current pass of main started
	clearedUpTo clock.Micros // its last complete pass left no entries due before this time

	passOldest  clock.Micros  // due time of the oldest entry found by the current pass; 0 if none
	oldest      clock.Micros  // the same for the previous pass
	oldestSince time.Duration // when oldest last changed
	stuck       clock.Micros  // entries due at or before this time do not rewind the scan

	stripe     int           // first stripe of the next pass of full
	stripeCost time.Duration // time that a scan from the start takes per stripe, excluding roundTrip
	roundTrip  time.Duration // duration of any other scan
}

// sweep scans each queue every assign.SweepInterval. It pauses during idle periods.
func (r *reader) sweep(ctx context.Context) {
	sweepers := make([]*sweeper, len(r.queues))
	for i := range sweepers {
		sweepers[i] = &sweeper{reader: r, queue: &r.queues[i]}
	}
	margin := 2 * clock.FromDuration(assign.SweepInterval)
	for nextIdleCheck := time.Duration(0); ctx.Err() == nil; {
		if now := r.clock.Now(); !r.idle.sleep(ctx, now, margin, nextIdleCheck-now.Mono) {
			ctxtime.Sleep(ctx, assign.SweepInterval)
			if r.Load().Overload {
				ctxtime.Sleep(ctx, sweepBackoff-assign.SweepInterval)
			}
		}
		if !r.refreshView() {
			continue
		}

		now := r.clock.Now()
		if now.Mono >= nextIdleCheck && !slices.ContainsFunc(sweepers, (*sweeper).startIsSlow) {
			nextIdleCheck = now.Mono + r.checkIdle(ctx, now)
		}
		for _, s := range sweepers {
			if !r.idle.covers(now.Store+margin) && !r.Filter.OnHold(s.queue.name) {
				s.sweepQueue(ctx)
			}
		}
	}
}

// sweepQueue reads the pod's share of the stripes. It reads all of them if that is due, if a pass is in
// progress, or if the share has a backlog (R58).
func (s *sweeper) sweepQueue(ctx context.Context) {
	if epoch := s.Monitor.Epoch(); epoch != s.epoch { // a rollback can restore entries older than the last pass
		*s = sweeper{reader: s.reader, queue: s.queue, epoch: epoch}
	}
	now, slow := s.clock.Now(), s.startIsSlow()
	if now.Mono >= s.nextMain || s.main.inPass() || !s.readShare(ctx, now.Store) {
		s.readMain(ctx)
		s.nextMain = now.Mono + s.pollInterval()
	}
	if slow && s.clock.Now().Mono >= s.nextFull {
		s.readFull(ctx)
	}
}

// startIsSlow reports whether a scan of all stripes from the start would take longer than cheapFullScan.
func (s *sweeper) startIsSlow() bool {
	return s.stripeCost*time.Duration(len(s.Stripes)) > cheapFullScan
}

// start returns where a new pass begins.
func (s *sweeper) start() clock.Micros {
	if s.startIsSlow() && s.clearedUpTo != 0 {
		return s.clearedUpTo - sweepOverlap
	}
	return 0
}

func (s *sweeper) scanFrom(from clock.Micros, stripes []int) scan {
	overdue := rangeOf(s.queue.name, stripes, from, 0, smallPage) // read sets the end
	overdue.patient = true
	return overdue
}

// readShare reads one page of the stripes in which the pod may take overdue entries, and reports
// whether that page was the last.
func (s *sweeper) readShare(ctx context.Context, now clock.Micros) bool {
	session := s.Sessions.Session().ID
	stripes := s.assigner.SweepStripes(s.queue.name, session, now, s.Load().Grace)
	if ranking := s.substituteRanking(session); ranking.needed {
		stripes = append(stripes, ranking.assigner.ForBacklog(s.queue.name, now).PrimaryStripes(session)...)
		slices.Sort(stripes)
	}
	share := s.scanFrom(s.start(), slices.Compact(stripes))
	if share.inPass() {
		s.read(ctx, &share)
	}
	return !share.inPass()
}

// readMain reads one page, and continues through a backlog while the pages have work for this pod. A
// backlog builds up when a pod dies or when no pod is running. A pod that is behind with its own
// entries reads only one page. Otherwise every pod would read the whole backlog after a store outage.
func (s *sweeper) readMain(ctx context.Context) {
	behind, end := s.Load().Behind, s.clock.Now().Mono+backlogTime
	for range backlogPages {
		foundWork := s.readMainPage(ctx)
		now := s.clock.Now()
		s.oldPages++
		if !foundWork || !s.main.inPass() || clock.FromTime(s.main.From) > now.Store-backlogAge {
			s.oldPages = 0
		}
		switch {
		case s.oldPages >= largeBacklogPages:
			s.queue.backlog.hurry(largeBacklog)
			return
		case behind || !s.main.inPass():
			return
		case !foundWork:
			s.readRecent(ctx, now.Store)
			return
		case now.Mono >= end:
			return
		}
	}
}

func (s *sweeper) readMainPage(ctx context.Context) (foundWork bool) {
	fromStart := false
	if !s.main.inPass() {
		s.began = s.clock.StoreTime()
		s.main = s.scanFrom(s.start(), s.Stripes)
		fromStart = s.start() == 0
	}
	foundWork, took, ok := s.read(ctx, &s.main)
	switch {
	case !ok:
		return false
	case fromStart:
		s.stripeCost = max(0, took-s.roundTrip) / time.Duration(len(s.Stripes))
	default: // raise the estimate gradually, so that one slow response has little effect
		s.roundTrip = cmp.Or(min(took, s.roundTrip+s.roundTrip/8), took)
	}
	if !s.main.inPass() {
		s.clearedUpTo = s.began
		s.rewind()
	}
	return foundWork
}

// readRecent reads one page of the entries that became due recently, if the main scan is still far from
// them. A long backlog that this pod cannot run, such as jobs without a handler, would otherwise delay the
// recovery of other jobs.
func (s *sweeper) readRecent(ctx context.Context, now clock.Micros) {
	if clock.FromTime(s.main.From) > now-sweepOverlap {
		return
	}
	if !s.recent.inPass() {
		s.recent = s.scanFrom(now-sweepOverlap, s.Stripes)
	}
	s.read(ctx, &s.recent)
}

// readFull reads one page from the start of the index, for as many stripes as fit into cheapFullScan.
func (s *sweeper) readFull(ctx context.Context) {
	if !s.full.inPass() {
		first := s.stripe % len(s.Stripes)
		s.stripe = min(first+max(1, int(cheapFullScan/max(s.stripeCost, 1))), len(s.Stripes))
		s.full = s.scanFrom(0, s.Stripes[first:s.stripe])
	}
	stripes := len(s.full.Stripes)
	_, took, ok := s.read(ctx, &s.full)
	if !ok {
		return
	}
	s.stripeCost = max(0, took-s.roundTrip) / time.Duration(stripes)
	s.nextFull = s.clock.Now().Mono + pace{ratio: 50, longest: forever}.pauseAfter(took)
	if !s.main.inPass() {
		s.rewind()
	}
}

// rewind makes the next pass start at the oldest entry that this one has found. That entry may still
// be unclaimed, because the pods that saw it may not have been allowed to take it yet.
func (s *sweeper) rewind() {
	oldest, now := s.passOldest, s.clock.Now().Mono
	s.passOldest = 0
	if oldest == 0 {
		return
	}
	if oldest != s.oldest {
		s.oldest = oldest
		s.oldestSince = now
	}
	if now-s.oldestSince > stuckAfter {
		s.stuck = oldest
		return
	}
	s.clearedUpTo = min(s.clearedUpTo, oldest+sweepOverlap)
}

// read reads one page of overdue entries, and passes on those that this pod may take. Paging is needed
// because a full page of other pods' entries could hide the entries behind it. A failure ends the pass.
func (s *sweeper) read(ctx context.Context, overdue *scan) (foundWork bool, took time.Duration, ok bool) {
	now := s.clock.Now()
	overdue.To = (now.Store + 1).Time()
	if simswitch.BreakSweep {
		overdue.To = overdue.To.Add(-2 * time.Second)
	}
	page, err := s.next(ctx, overdue)
	if err != nil {
		overdue.end()
		return false, 0, false
	}

	session, grace := s.Sessions.Session().ID, s.Load().Grace
	var mine, others []storetype.Record
	size := 0
	for i := range page {
		rec := &page[i]
		size += len(rec.State)
		due := clock.FromTime(rec.Due)
		if due > s.stuck && (s.passOldest == 0 || due < s.passOldest) {
			s.passOldest = due
		}
		if s.assigner.MayTake(rec, session, now.Store, grace) || HasAssignedRun(rec, session) {
			mine = append(mine, *rec)
		} else if now.Store-due >= grace {
			others = append(others, *rec)
		}
	}
	foundWork = s.post(ctx, mine)
	foundWork = s.takeMisassigned(ctx, others, session, now.Store) || foundWork

	// Stop at entries that are less than a grace period overdue. They are probably being claimed,
	// and if they are not, the next pass must not skip them.
	if len(page) < smallPage && size < sweepBytes || now.Store-clock.FromTime(overdue.From) < grace {
		overdue.end()
	}
	return foundWork, s.clock.Now().Mono - now.Mono, true
}

// HasAssignedRun reports whether a record has a run that is assigned to session and not yet
// accepted. The sweep uses it to find such runs when the change notification was lost.
func HasAssignedRun(record *storetype.Record, session string) bool {
	broadcast := record.Version != 0 && clock.FromTime(record.Due)%clock.Millisecond == step.BroadcastMark
	if !broadcast || !bytes.Contains(record.State, []byte(session+"."+step.AssignedClaimMark)) {
		return false
	}
	state, err := step.DecodeState(record.State)
	return err == nil && slices.ContainsFunc(state.Runs, func(run step.Run) bool { return run.WaitsFor(session) })
}
