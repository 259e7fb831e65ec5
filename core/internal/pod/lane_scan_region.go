package pod

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

// noLine is a line that holds no lane.
const noLine = lane.ExpiryLine

// A regionScan passes over the heads of a range of lines again and again.
type regionScan struct {
	scanPace

	first, end lane.Line
	query      storetype.DueQuery // for the next page; the Limit is 0 between passes
	found      bool               // the current or latest pass has found entries
	skipped    []lane.Line        // the long lines of the current pass
	longLines  []lane.Line        // those of the latest complete pass
}

// inPass reports whether a pass has begun and not ended.
func (s *regionScan) inPass() bool { return s.query.Limit != 0 }

// headEntries returns how many entries of a line a regionScan reads before it skips the rest.
func headEntries() int { return 2 * simswitch.LanePage }

// advance reads up to the given number of pages, and stops at the end of a pass.
func (s *regionScan) advance(ctx context.Context, r *dueReader, pages int) error {
	if r.pod.clock.Now().Mono < s.restsUntil {
		return nil
	}
	if !s.inPass() {
		s.query = lane.Query(s.first.Start(), s.end.Start())
		s.query.Stripes = r.pod.allStripes
		s.query.Limit = min(4*headEntries(), simswitch.ScanPage)
		s.found = false
		s.skipped = nil
	}
	for range pages {
		recs, err := r.due(ctx, s.query)
		if err != nil {
			return err
		}
		if len(recs) == 0 {
			s.query.Limit = 0
			s.longLines = slices.Compact(s.skipped)
			break
		}
		s.found = true
		s.unpaced += len(recs)
		page := r.observe(recs)
		r.postScanned(ctx, recs, page, s.continueAfter(page, r.pod.clock.StoreTime()))
	}
	return nil
}

// continueAfter sets the query for the next page. If the page ends in a long line, it skips the rest
// of that line and returns it. Pages grow while lines are short or have entries that must leave.
func (s *regionScan) continueAfter(page []dispatch.Observation, now clock.Micros) (skipped lane.Line) {
	last := &page[len(page)-1]
	line := lane.LineAt(last.Position)
	head := page[slices.IndexFunc(page, func(o dispatch.Observation) bool { return lane.LineAt(o.Position) == line }):]
	short := len(head) < min(headEntries(), s.query.Limit)
	if short || slices.ContainsFunc(head, func(o dispatch.Observation) bool { return o.Stray }) {
		s.query.From = last.Position.Time()
		s.query.AfterKey = last.Key
		s.query.Limit = min(2*s.query.Limit, simswitch.ScanPage)
		return noLine
	}
	s.query.From = lane.NextHead(last.Position, now).Time()
	s.query.AfterKey = ""
	s.query.Limit = max(s.query.Limit/2, headEntries())
	s.skipped = append(s.skipped, line)
	return line
}

// postScanned passes a page to the task dispatcher. The records that are in the wrong line or past their
// deadline also go to the event loop, which moves or ends them.
func (r *dueReader) postScanned(ctx context.Context, recs []storetype.Record, page []dispatch.Observation, skipped lane.Line) {
	var strays []storetype.Record
	for i := range page {
		if page[i].Stray {
			strays = append(strays, recs[i])
		}
	}
	r.pod.inbox.call(func(now clock.Reading) { r.pod.noteScanned(page, skipped, now) })
	r.post(ctx, strays)
}

// restPerEntry limits a scan that finds nothing new to 50 entries per second.
const restPerEntry = 20 * time.Millisecond

// A scanPace slows a scan down.
type scanPace struct {
	unpaced    int // entries since pace last delayed the scan
	restsUntil time.Duration
}

// pace delays the scan's next page in proportion to the entries that it has read, within limits.
func (s *scanPace) pace(now, shortest, longest time.Duration) {
	if now >= s.restsUntil {
		s.restsUntil = now + max(shortest, min(time.Duration(s.unpaced)*restPerEntry, longest))
		s.unpaced = 0
	}
}
