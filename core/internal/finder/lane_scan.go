package finder

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// Lanes receives what the scans of the lanes find. The scans call it on their own goroutines.
type Lanes interface {
	// Scanned receives a page. skipped is the line whose remaining entries the scan omits.
	Scanned(page []dispatch.Observation, skipped lane.Line)

	// ScanFailed reports a failed read.
	ScanFailed()

	// HeadsScanned reports that a fast pass has seen the first tasks of all lanes without a group.
	HeadsScanned()

	// StripesToSearch returns the stripes in which a line can hold tasks that the pod owns.
	StripesToSearch(line lane.Line) []int
}

// SetTakesTasks starts or stops the scans of the lanes.
func (f *Finder) SetTakesTasks(takes bool) {
	f.takesTasks.Store(takes)
	f.heads.note(lanesMissing)
	clock.Signal(f.heads.wake) // the reason stays pending while the scan is stopped, so hurry might not wake it
}

// TakesTasks returns what was set last.
func (f *Finder) TakesTasks() bool { return f.takesTasks.Load() }

// ScanLanes asks for a pass without pauses, because the pod may not know all of its lanes.
func (f *Finder) ScanLanes() { f.heads.hurry(lanesMissing) }

// NoteGap is like ScanLanes after lost notifications. Gaps can be frequent under load, so the scan leaves
// time between such passes.
func (f *Finder) NoteGap() { f.heads.hurry(gap) }

// ExpectTasks wakes a scan that has slowed down because the lanes were empty.
func (f *Finder) ExpectTasks() { f.heads.hurry(announced) }

// NoteDiscovery records that a scanned page had a lane that the pod did not know.
func (f *Finder) NoteDiscovery() { f.heads.note(discovered) }

const (
	maxScanRest   = 10 * time.Second // interval of the scan while the lanes stay empty
	scanPages     = 2                // pages of the groups in a round; the other lanes get twice as many
	fastScanPages = 32               // the same in a fast pass
	gapRestRatio  = 4                // after a fast pass, a gap waits for this many times the duration of the pass
	scanRestRatio = 20               // a slow scan pauses for this many times the duration of its reads

	// restPerEntry limits a scan that finds nothing new to 50 entries per second.
	restPerEntry = 20 * time.Millisecond

	// noLine is a line that holds no lane.
	noLine = lane.ExpiryLine
)

// A headScanner guarantees that every waiting task is found, as the sweep does for jobs (R14). It visits
// the head of each line, and leaves the rest of the long lines to the deep scan.
type headScanner struct {
	*reader

	lanes         Lanes
	plain, groups region
	rest          time.Duration // interval while the lanes are empty; 0 if they are not

	fast        bool
	fastSince   time.Duration
	nextGapPass time.Duration
	nextGroups  time.Duration // when the scan of the groups continues
	neededAt    time.Duration // when it was last useful
}

// A region is a range of lines whose heads are scanned again and again.
type region struct {
	scan

	first, end lane.Line
	found      bool        // the current or latest pass has found entries
	unpaced    int         // entries that have not caused a pause yet
	skipped    []lane.Line // the long lines of the current pass
	longLines  []lane.Line // those of the latest complete pass
}

func (r *reader) scanHeads(ctx context.Context, lanes Lanes) {
	s := &headScanner{
		reader: r,
		lanes:  lanes,
		plain:  region{first: lane.FirstPlainLine, end: lane.FirstGroupLine},
		groups: region{first: lane.FirstGroupLine, end: lane.EndOfLines},
	}
	r.heads.note(announced) // a pending reason wakes nothing; see staysEmpty
	for pause := maxScanRest; ctxtime.SleepOrWake(ctx, pause, r.heads.wake); {
		if !r.TakesTasks() || simswitch.BreakLines {
			pause = maxScanRest
			continue
		}

		began := r.clock.Now().Mono
		err := s.round(ctx, began)
		took := r.clock.Now().Mono - began
		switch {
		case err != nil:
			lanes.ScanFailed()
			pause = assign.SweepInterval
		case s.fast || r.heads.pending(lanesMissing):
			pause = 0
		case r.heads.pending(gap):
			pause = pace{max(assign.SweepInterval, s.rest), scanRestRatio, maxScanRest}.pauseAfter(took)
		default:
			pause = pace{max(r.pollInterval(), s.rest), scanRestRatio, maxScanRest}.pauseAfter(took)
		}
		forClaims := pace{time.Millisecond, 1, time.Second}.pauseAfter(took) // even a hurried scan leaves the store half of its time
		ctxtime.Sleep(ctx, forClaims)
		pause -= forClaims
	}
}

// round advances each region by a few pages.
func (s *headScanner) round(ctx context.Context, now time.Duration) error {
	s.takeReasons(now)
	if s.rest != 0 {
		if empty, err := s.staysEmpty(ctx); empty {
			return err
		}
	}

	plainPages, groupPages := 2*scanPages, scanPages
	switch {
	case s.fast && !s.groups.inPass():
		plainPages, groupPages = math.MaxInt, fastScanPages
	case s.fast:
		plainPages, groupPages = fastScanPages, fastScanPages
	case now < s.nextGroups:
		groupPages = 0
	}
	if err := errors.Join(s.advance(ctx, &s.plain, plainPages), s.advance(ctx, &s.groups, groupPages)); err != nil {
		return err
	}

	now, completed := s.clock.Now().Mono, linesListed
	if s.fast {
		s.nextGapPass = now + gapRestRatio*(now-s.fastSince)
		if !s.heads.pending(lanesMissing) {
			s.lanes.HeadsScanned()
		}
		if s.groups.inPass() {
			return nil
		}
		s.fast = false
		completed = lanesMissing
	}

	if !s.plain.found && !s.groups.found {
		s.rest = assign.SweepInterval
		return nil
	}
	if now >= s.nextGroups {
		s.nextGroups = now + min(time.Duration(s.groups.unpaced)*restPerEntry, now-s.neededAt, maxScanRest)
		s.groups.unpaced = 0
	}
	s.longLines.Store(new(slices.Concat(s.plain.longLines, s.groups.longLines)))
	s.deep.hurry(completed)
	return nil
}

// takeReasons starts a fast pass if one was requested. It also stops delaying the scan of the groups
// while that scan finds new lanes.
func (s *headScanner) takeReasons(now time.Duration) {
	if !s.fast && (s.heads.take(lanesMissing) || now >= s.nextGapPass && s.heads.pending(gap)) {
		s.heads.take(gap)
		s.fast = true
		s.fastSince = now
		s.rest = 0
		s.plain.scan.end()
		s.groups.scan.end()
	}
	if s.heads.take(discovered) || s.fast {
		s.neededAt = now
		s.nextGroups = 0
	}
}

// staysEmpty checks all lanes with one query, and lengthens the rest if they are still empty. Only a long
// rest lets a notification wake the scan.
func (s *headScanner) staysEmpty(ctx context.Context) (bool, error) {
	const longRest = 2 * assign.SweepInterval
	woken := s.rest > longRest && s.heads.pending(announced)
	page, err := s.next(ctx, new(linesOf(lane.FirstPlainLine, lane.EndOfLines, s.Stripes, 1)))
	switch {
	case len(page) > 0:
		s.rest = 0
	case woken:
		s.rest = assign.SweepInterval
	default:
		s.rest = min(2*s.rest, maxScanRest)
	}
	if s.rest > longRest {
		s.heads.take(announced)
	} else {
		s.heads.note(announced)
	}
	return len(page) == 0, err
}

// headEntries returns how many entries of a line are read before the rest is skipped.
func headEntries() int { return 2 * simswitch.LanePage }

// advance reads up to the given number of pages of a region, and stops at the end of a pass.
func (s *headScanner) advance(ctx context.Context, r *region, pages int) error {
	if pages > 0 && !r.inPass() {
		r.scan = linesOf(r.first, r.end, s.Stripes, min(4*headEntries(), simswitch.ScanPage))
		r.found = false
		r.skipped = nil
	}
	for range pages {
		recs, err := s.next(ctx, &r.scan)
		if err != nil {
			return err
		}
		if len(recs) == 0 {
			r.longLines = slices.Compact(r.skipped)
			break
		}
		r.found = true
		r.unpaced += len(recs)
		page := s.observe(recs)
		s.postScanned(ctx, s.lanes, recs, page, r.skipLongLine(page, s.clock.StoreTime()))
	}
	return nil
}

// skipLongLine skips the rest of the line in which a page ends and returns it, if that line is long. Pages
// grow while lines are short or have entries that must leave.
func (r *region) skipLongLine(page []dispatch.Observation, now clock.Micros) (skipped lane.Line) {
	last := &page[len(page)-1]
	line := lane.LineAt(last.Position)
	head := page[slices.IndexFunc(page, func(o dispatch.Observation) bool { return lane.LineAt(o.Position) == line }):]
	short := len(head) < min(headEntries(), r.Limit)
	if short || slices.ContainsFunc(head, func(o dispatch.Observation) bool { return o.Stray }) {
		r.Limit = min(2*r.Limit, simswitch.ScanPage)
		return noLine
	}
	r.skipTo(lane.NextHead(last.Position, now).Time())
	r.Limit = max(r.Limit/2, headEntries())
	r.skipped = append(r.skipped, line)
	return line
}

// postScanned passes a page on. The records that are in the wrong line or past their deadline also go to
// the pod as jobs, so that it moves or ends them.
func (r *reader) postScanned(ctx context.Context, lanes Lanes, recs []storetype.Record, page []dispatch.Observation, skipped lane.Line) {
	var strays []storetype.Record
	for i := range page {
		if page[i].Stray {
			strays = append(strays, recs[i])
		}
	}
	lanes.Scanned(page, skipped)
	r.post(ctx, strays)
}

// scanLongLines reads the long lines whole. It finds the tasks that wait behind another lane or behind
// tasks that no pod can run, and those whose deadline has passed. Its passes are slow and rare, unless
// the pod may have missed such a task. A pass in progress does not count then, because it may be past
// that task.
func (r *reader) scanLongLines(ctx context.Context, lanes Lanes) {
	var nextUrgent, nextRoutine time.Duration
	for r.deep.pending(lanesMissing) && ctx.Err() == nil || ctxtime.SleepOrWake(ctx, forever, r.deep.wake) {
		r.deep.take(linesListed)
		if now := r.clock.Now().Mono; r.deep.pending(lanesMissing) {
			ctxtime.Sleep(ctx, nextUrgent-now)
		} else if now < nextRoutine {
			continue
		}

		began := r.clock.Now().Mono
		entries, took := r.readLongLines(ctx, lanes)
		nextUrgent = began + scanRestRatio*took
		nextRoutine = r.clock.Now().Mono + pace{5 * time.Second, 1, 10 * time.Minute}.pauseAfter(time.Duration(entries)*restPerEntry)
	}
}

// readLongLines makes one pass, and returns what it has cost. The lines alternate, so that a long one
// delays no others.
func (r *reader) readLongLines(ctx context.Context, lanes Lanes) (entries int, total time.Duration) {
	urgent := r.deep.take(lanesMissing)
	var scans []scan
	for _, line := range *r.longLines.Load() {
		if s := linesOf(line, line+1, lanes.StripesToSearch(line), simswitch.ScanPage); s.inPass() {
			scans = append(scans, s)
		}
	}

	for len(scans) > 0 && ctx.Err() == nil && r.TakesTasks() { // a pod that takes tasks again makes a new pass
		began := r.clock.Now().Mono
		recs, err := r.next(ctx, &scans[0])
		if err != nil {
			lanes.ScanFailed()
			ctxtime.Sleep(ctx, assign.SweepInterval)
			continue
		}
		if len(recs) > 0 {
			scans = append(scans, scans[0])
			r.postScanned(ctx, lanes, recs, r.observe(recs), noLine)
		}
		scans = scans[1:]

		took := r.clock.Now().Mono - began
		entries += len(recs)
		total += took
		next := pace{ratio: 1, longest: time.Second}
		if !urgent && !r.deep.pending(lanesMissing) {
			next = pace{assign.SweepInterval, scanRestRatio, time.Second}
		} else if r.Load().TaskBacklog { // a missed task would get only its share of the workers
			next = pace{time.Millisecond, scanRestRatio, time.Second}
		}
		ctxtime.Sleep(ctx, next.pauseAfter(took))
	}
	return entries, total
}
