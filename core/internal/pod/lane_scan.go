package pod

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/rules"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// scanSignals lets the event loop steer the scan of the lanes.
type scanSignals struct {
	wake    chan struct{}
	active  atomic.Bool // the pod takes tasks
	hurried atomic.Bool // the pod may be missing lanes, so the next pass must not pause
	unfiled atomic.Bool // overdue tasks may be outside their lanes; see awaitUnfiled
	helping atomic.Bool // another pod has a backlog, and this one has none
	resting atomic.Bool // the lanes were empty, so the scan runs rarely
}

func (s *scanSignals) hurry() {
	if !s.hurried.Swap(true) {
		clock.Signal(s.wake)
	}
}

// expectEntries wakes a scan that has slowed down because the lanes were empty.
func (s *scanSignals) expectEntries() {
	if s.resting.Load() && s.resting.Swap(false) {
		clock.Signal(s.wake)
	}
}

const (
	maxScanRest   = 10 * time.Second // interval of the scan while the lanes stay empty
	deepScanRest  = 30 * time.Second
	scanPages     = 2  // pages of each region in a round
	fastScanPages = 32 // the same while the pod is in a hurry or helps others
	minScanPage   = 16
	deepScanPage  = 500
	scanRestRatio = 20 // a round without hurry is followed by at least this many times its duration
)

// A laneScanner guarantees that every waiting task is found, as the sweep does for jobs (R38). Two
// scans visit the head of each line. A slow third one visits every entry, to find a lane that is
// hidden behind another lane in the same line.
type laneScanner struct {
	reader        *dueReader
	plain         regionScan
	groups        regionScan
	deep          regionScan
	hurried       bool
	rest          time.Duration // interval while the lanes are empty; 0 if they are not
	nextDeepScan  time.Duration
	unfiledRounds int // rounds for which awaitUnfiled has waited
}

// A regionScan passes over a range of lines again and again.
type regionScan struct {
	first, end lane.Line
	everyEntry bool
	query      storetype.DueQuery // for the next page; the Limit is 0 between passes
	found      bool               // the current or latest pass has found entries
}

// scanLanes passes the entries that it finds to the event loop until ctx ends.
func (r *dueReader) scanLanes(ctx context.Context) {
	s := &laneScanner{
		reader: r,
		plain:  regionScan{first: lane.FirstPlainLine, end: lane.FirstGroupLine},
		groups: regionScan{first: lane.FirstGroupLine, end: lane.EndOfLines},
		deep:   regionScan{first: lane.FirstPlainLine, end: lane.EndOfLines, everyEntry: true},
	}
	signals := &r.pod.shared.scan
	timer := time.NewTimer(maxScanRest)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-signals.wake:
		}
		if !signals.active.Load() || rules.BreakLines {
			signals.hurried.Store(false)
			timer.Reset(maxScanRest)
			continue
		}

		began := r.pod.clock.Now().Mono
		err := s.round(ctx)
		took := r.pod.clock.Now().Mono - began
		switch {
		case err != nil:
			r.reportError(err)
			r.pod.inbox.call(func(now clock.Reading) { r.pod.lanes.failedAt = now.Mono })
			timer.Reset(assign.SweepInterval)
		case s.hurried || signals.hurried.Load():
			timer.Reset(0)
		default:
			timer.Reset(max(assign.SweepInterval, s.rest, min(scanRestRatio*took, maxScanRest)))
		}
		clock.Sleep(ctx, min(max(took, time.Millisecond), time.Second)) // leave the store time for claims
	}
}

// round advances each scan by a few pages.
func (s *laneScanner) round(ctx context.Context) error {
	pod := s.reader.pod
	signals := &pod.shared.scan
	if err := s.awaitUnfiled(ctx); err != nil {
		return err
	}
	if !s.hurried && signals.hurried.Swap(false) {
		s.hurried = true
		s.rest = 0
		s.plain.query.Limit = 0
		s.groups.query.Limit = 0
	}
	if s.rest != 0 {
		if empty, err := s.staysEmpty(ctx); empty || err != nil {
			return err
		}
	}

	pages, plainPages := scanPages, 2*scanPages
	if s.hurried || signals.helping.Load() {
		pages, plainPages = fastScanPages, fastScanPages
	}
	if s.hurried && s.groups.query.Limit == 0 {
		plainPages = math.MaxInt
	}
	if err := errors.Join(s.plain.advance(ctx, s.reader, plainPages), s.groups.advance(ctx, s.reader, pages)); err != nil {
		return err
	}
	if s.hurried {
		s.hurried = s.groups.query.Limit != 0
		if !signals.hurried.Load() {
			pod.inbox.call(func(clock.Reading) { pod.lanes.opensAt = 0 })
		}
		return nil
	}

	if !s.plain.found && !s.groups.found {
		s.rest = assign.SweepInterval
		return nil
	}
	if now := pod.clock.Now().Mono; s.deep.query.Limit != 0 || now >= s.nextDeepScan {
		s.nextDeepScan = now + deepScanRest
		return s.deep.advance(ctx, s.reader, 1)
	}
	return nil
}

// maxUnfiledRounds ends the wait of awaitUnfiled if some task cannot be moved.
const maxUnfiledRounds = 200

// awaitUnfiled checks whether the job queues still hold overdue tasks, which happens after an
// upgrade, a hold or a time without pods. The sweep moves those tasks to their lanes in any order,
// so the groups with a limit of 1 must not start until it is done.
func (s *laneScanner) awaitUnfiled(ctx context.Context) error {
	pod := s.reader.pod
	if !pod.shared.scan.unfiled.Load() {
		return nil
	}
	now := pod.clock.StoreTime()
	for _, queue := range pod.opts.Queues {
		if pod.onHold(queue) || s.unfiledRounds >= maxUnfiledRounds {
			continue
		}
		query := storetype.DueQuery{Queue: queue, Stripes: pod.allStripes, From: time.Unix(0, 0).UTC(), To: (now - backlogAge).Time(), Limit: pageSize}
		recs, err := s.reader.due(ctx, query)
		if err != nil {
			return err
		}
		recs = slices.DeleteFunc(recs, func(rec storetype.Record) bool { return !strings.Contains(rec.Key, keyspace.TaskMark) })
		unfiled := func(job *heldJob) bool { return job.spec.WaitsInLane() && job.state.RunningHandlers(now) == 0 }
		if slices.ContainsFunc(s.reader.decode(ctx, recs[:min(len(recs), minScanPage)]), unfiled) {
			s.unfiledRounds++
			s.rest = 0
			return nil
		}
	}
	s.unfiledRounds = 0
	pod.shared.scan.unfiled.Store(false)
	pod.shared.scan.hurried.Store(true)
	return nil
}

// staysEmpty checks all lanes with one query, and lengthens the rest if they are still empty.
func (s *laneScanner) staysEmpty(ctx context.Context) (bool, error) {
	signals := &s.reader.pod.shared.scan
	announced := s.rest > 2*assign.SweepInterval && !signals.resting.Load()
	query := lane.Query(lane.FirstPlainLine.Start(), lane.EndOfLines.Start())
	query.Stripes = s.reader.pod.allStripes
	query.Limit = 1
	recs, err := s.reader.due(ctx, query)
	switch {
	case len(recs) > 0:
		s.rest = 0
	case announced:
		s.rest = assign.SweepInterval
	default:
		s.rest = min(2*s.rest, maxScanRest)
	}
	signals.resting.Store(s.rest > 2*assign.SweepInterval)
	return len(recs) == 0, err
}

// advance reads up to the given number of pages, and stops at the end of a pass.
func (s *regionScan) advance(ctx context.Context, r *dueReader, pages int) error {
	if s.query.Limit == 0 {
		s.query = lane.Query(s.first.Start(), s.end.Start())
		s.query.Stripes = r.pod.allStripes
		s.query.Limit = 4 * minScanPage
		s.found = false
	}
	for range pages {
		switch {
		case s.everyEntry:
			s.query.Limit = deepScanPage
		case s.first == lane.FirstPlainLine && r.pod.shared.scan.helping.Load():
			s.query.Limit = pageSize
		}
		recs, err := r.due(ctx, s.query)
		if err != nil {
			return err
		}
		if len(recs) == 0 {
			s.query.Limit = 0
			break
		}

		s.found = true
		entries := r.laneEntries(recs)
		r.pod.inbox.call(func(now clock.Reading) { r.pod.noteEntries(entries, now) })
		last := &recs[len(recs)-1]
		s.query.From = last.Due
		s.query.AfterKey = last.Key
		if r.moveStrays(ctx, recs, entries) {
			s.query.Limit = deepScanPage
		} else if !s.everyEntry {
			s.skipLine(recs, r.pod.clock.StoreTime())
		}
	}
	return nil
}

// skipLine skips the rest of the line in which a page has ended. Pages grow while lines are short.
func (s *regionScan) skipLine(page []storetype.Record, now clock.Micros) {
	last := clock.FromTime(page[len(page)-1].Due)
	s.query.From = lane.NextHead(last, now).Time()
	s.query.AfterKey = ""
	inLastLine := func(rec storetype.Record) bool { return lane.LineAt(clock.FromTime(rec.Due)) == lane.LineAt(last) }
	if len(page)-slices.IndexFunc(page, inLastLine) >= minScanPage {
		s.query.Limit = max(s.query.Limit/2, minScanPage)
	} else {
		s.query.Limit = min(2*s.query.Limit, pageSize)
	}
}

// moveStrays passes the records that are in the wrong line to the event loop, which moves them. It
// reports whether there were any.
func (r *dueReader) moveStrays(ctx context.Context, recs []storetype.Record, entries []step.LaneEntry) bool {
	var strays []storetype.Record
	for i := range entries {
		if entries[i].Stray {
			strays = append(strays, recs[slices.IndexFunc(recs, func(rec storetype.Record) bool { return rec.Key == entries[i].Key })])
		}
	}
	r.post(ctx, strays)
	return len(strays) > 0
}
