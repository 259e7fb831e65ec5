package pod

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// scanSignals lets the event loop steer the scan of the lanes.
type scanSignals struct {
	wake    chan struct{}
	active  atomic.Bool // the pod takes tasks
	hurried atomic.Bool // the pod may be missing lanes, so the next pass must not pause
	resting atomic.Bool // the lanes were empty, so the scan runs rarely

	gap        atomic.Bool // change notifications were lost
	discovered atomic.Bool // the scan has found a lane that the pod did not know

	deep deepScanSignals
}

func newScanSignals() scanSignals {
	return scanSignals{wake: make(chan struct{}, 1), deep: deepScanSignals{wake: make(chan struct{}, 1)}}
}

// noteGap asks for a fast pass, like hurry. Gaps can be frequent under load, so the scan leaves
// time between such passes.
func (s *scanSignals) noteGap() {
	if !s.gap.Swap(true) {
		clock.Signal(s.wake)
	}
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
	scanPages     = 2                // pages of each region in a round
	fastScanPages = 32               // the same while the pod is in a hurry
	gapRestRatio  = 4                // after a fast pass, a gap waits for this many times the duration of the pass
	scanRestRatio = 20               // a round without hurry is followed by at least this many times its duration
)

// A laneScanner guarantees that every waiting task is found, as the sweep does for jobs (R38). It
// visits the head of each line, and leaves the rest of the long lines to a deepScan.
type laneScanner struct {
	reader      *dueReader
	plain       regionScan
	groups      regionScan
	hurried     bool
	rest        time.Duration // interval while the lanes are empty; 0 if they are not
	hurriedAt   time.Duration // when the latest fast pass began
	nextGapPass time.Duration
	neededAt    time.Duration // when the scan of the groups was last useful
}

// scanLanes passes the entries that it finds to the event loop until ctx ends.
func (r *dueReader) scanLanes(ctx context.Context) {
	s := &laneScanner{
		reader: r,
		plain:  regionScan{first: lane.FirstPlainLine, end: lane.FirstGroupLine},
		groups: regionScan{first: lane.FirstGroupLine, end: lane.EndOfLines},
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
		if !signals.active.Load() || simswitch.BreakLines {
			signals.hurried.Store(false)
			timer.Reset(maxScanRest)
			continue
		}

		began := r.pod.clock.Now().Mono
		err := s.round(ctx)
		took := r.pod.clock.Now().Mono - began
		switch {
		case err != nil:
			r.reportScanError(err)
			timer.Reset(assign.SweepInterval)
		case s.hurried || signals.hurried.Load():
			timer.Reset(0)
		default:
			timer.Reset(max(s.interval(), s.rest, min(scanRestRatio*took, maxScanRest)))
		}
		clock.Sleep(ctx, min(max(took, time.Millisecond), time.Second)) // leave the store time for claims
	}
}

// interval returns the shortest pause after a round. A large fleet polls less often, unless
// notifications were lost.
func (s *laneScanner) interval() time.Duration {
	if pod := s.reader.pod; !pod.shared.scan.gap.Load() {
		return pod.pollInterval()
	}
	return assign.SweepInterval
}

func (r *dueReader) reportScanError(err error) {
	r.reportError(err)
	r.pod.inbox.call(func(clock.Reading) { r.pod.lanes.NoteFailedScan() })
}

// round advances each scan by a few pages.
func (s *laneScanner) round(ctx context.Context) error {
	pod := s.reader.pod
	signals := &pod.shared.scan
	s.readSignals(pod.clock.Now().Mono)
	if s.rest != 0 {
		if empty, err := s.staysEmpty(ctx); empty || err != nil {
			return err
		}
	}

	pages, plainPages := scanPages, 2*scanPages
	if s.hurried {
		pages, plainPages = fastScanPages, fastScanPages
	}
	if s.hurried && !s.groups.inPass() {
		plainPages = math.MaxInt
	}
	if err := errors.Join(s.plain.advance(ctx, s.reader, plainPages), s.groups.advance(ctx, s.reader, pages)); err != nil {
		return err
	}
	now, fastPass := pod.clock.Now().Mono, s.hurried
	if fastPass {
		s.nextGapPass = now + gapRestRatio*(now-s.hurriedAt)
		s.hurried = s.groups.inPass()
		if !signals.hurried.Load() {
			pod.inbox.call(func(clock.Reading) { pod.lanes.opensAt = 0 })
		}
		if s.hurried {
			return nil
		}
	}

	if !s.plain.found && !s.groups.found {
		s.rest = assign.SweepInterval
		return nil
	}
	s.groups.pace(now, 0, min(now-s.neededAt, maxScanRest))
	signals.deep.lines.Store(new(slices.Concat(s.plain.longLines, s.groups.longLines)))
	if fastPass {
		signals.deep.requested.Store(true)
	}
	clock.Signal(signals.deep.wake)
	return nil
}

// readSignals starts a fast pass if one was requested. It also stops delaying the scan of the groups
// while that scan finds new lanes.
func (s *laneScanner) readSignals(now time.Duration) {
	pod := s.reader.pod
	signals := &pod.shared.scan
	gapDue := now >= s.nextGapPass && signals.gap.Load()
	if !s.hurried && (signals.hurried.Swap(false) || gapDue) {
		signals.gap.Store(false)
		s.hurried = true
		s.hurriedAt = now
		s.rest = 0
		s.plain.query.Limit = 0
		s.groups.query.Limit = 0
	}

	if signals.discovered.Swap(false) || s.hurried {
		s.neededAt = now
		s.groups.restsUntil = 0
	}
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
