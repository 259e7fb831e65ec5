package pod

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// A regionScan passes over a range of lines again and again.
type regionScan struct {
	first, end lane.Line
	everyEntry bool
	query      storetype.DueQuery // for the next page; the Limit is 0 between passes
	found      bool               // the current or latest pass has found entries
	unpaced    int                // entries since pace last delayed the scan
	restsUntil time.Duration
	unserved   *unservedScan // if set, it sees each page whose last line is skipped
}

// inPass reports whether a pass has begun and not ended.
func (s *regionScan) inPass() bool { return s.query.Limit != 0 }

// advance reads up to the given number of pages, and stops at the end of a pass.
func (s *regionScan) advance(ctx context.Context, r *dueReader, pages int) error {
	if r.pod.clock.Now().Mono < s.restsUntil {
		return nil
	}
	if !s.inPass() {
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
		s.unpaced += len(recs)
		entries := r.laneEntries(recs)
		r.pod.inbox.call(func(now clock.Reading) { r.pod.noteScanned(entries, now) })
		last := &recs[len(recs)-1]
		s.query.From = last.Due
		s.query.AfterKey = last.Key
		if r.moveStrays(ctx, recs, entries) {
			s.query.Limit = deepScanPage
		} else if !s.everyEntry {
			s.skipLine(recs, r.pod.clock.StoreTime())
			if s.unserved != nil {
				s.unserved.noteHead(r.pod, entries)
			}
		}
	}
	return nil
}

// restPerEntry limits a scan that finds nothing new to 50 entries per second.
const restPerEntry = 20 * time.Millisecond

// pace delays the scan's next page in proportion to the entries that it has read, within limits.
func (s *regionScan) pace(now, shortest, longest time.Duration) {
	if now >= s.restsUntil {
		s.restsUntil = now + max(shortest, min(time.Duration(s.unpaced)*restPerEntry, longest))
		s.unpaced = 0
	}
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

// moveStrays passes the records that are in the wrong line or past their deadline to the event loop,
// which moves or ends them. It reports whether there were any.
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
