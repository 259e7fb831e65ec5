package finder

import (
	"context"
	"iter"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

// Page sizes for reads from the store.
const (
	smallPage = 256
	LargePage = storetype.MaxBatch // the most records whose definitions one Get can fetch
)

// A scan is a cursor over a range of the due index. The zero value is between two passes.
type scan struct {
	storetype.DueQuery // for the next page

	patient bool // a page may take longer than Config.Timeout
}

// rangeOf returns a scan of the entries of a queue from one time up to another.
func rangeOf(queue string, stripes []int, from, to clock.Micros, limit int) scan {
	return scan{DueQuery: storetype.DueQuery{Queue: queue, Stripes: stripes, From: time.UnixMicro(int64(from)).UTC(), To: to.Time(), Limit: limit}}
}

// linesOf returns a scan of the lanes in the lines from first up to end.
func linesOf(first, end lane.Line, stripes []int, limit int) scan {
	return rangeOf(keyspace.WaitingQueue, stripes, first.Start(), end.Start(), limit)
}

func (s *scan) inPass() bool { return len(s.Stripes) > 0 }

func (s *scan) end() { s.Stripes = nil }

// skipTo continues with the entries from the given time on.
func (s *scan) skipTo(t time.Time) {
	s.From = t
	s.AfterKey = ""
}

// next reads the next page of a scan and advances its cursor. An empty page ends the pass. A failure is
// reported, and leaves the cursor where it is.
func (f *Finder) next(ctx context.Context, s *scan) ([]storetype.Record, error) {
	if !s.patient {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.Timeout)
		defer cancel()
	}
	page, err := f.Client.Store.Due(ctx, s.DueQuery)
	switch {
	case err != nil:
		f.Monitor.ReadFailed(err)
		return nil, err
	case len(page) == 0:
		s.end()
	default:
		s.From = page[len(page)-1].Due
		s.AfterKey = page[len(page)-1].Key
	}
	return page, nil
}

// pages yields the remaining pages of a scan. After a failure, the scan is still in its pass.
func (f *Finder) pages(ctx context.Context, s *scan) iter.Seq[[]storetype.Record] {
	return func(yield func([]storetype.Record) bool) {
		for s.inPass() {
			if page, _ := f.next(ctx, s); len(page) == 0 || !yield(page) {
				return
			}
		}
	}
}

// get reads records by their keys, and reports a failure.
func (f *Finder) get(ctx context.Context, query storetype.GetQuery) ([]storetype.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	recs, err := f.Client.Store.Get(ctx, query)
	if err != nil {
		f.Monitor.ReadFailed(err)
	}
	return recs, err
}
