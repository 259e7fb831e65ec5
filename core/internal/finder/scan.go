package finder

import (
	"context"
	"iter"
	"math"
	"sync/atomic"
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
	return scan{Queue: queue, Stripes: stripes, From: time.UnixMicro(int64(from)).UTC(), To: to.Time(), Limit: limit}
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
		f.Monitor.Failed(err)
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
		f.Monitor.Failed(err)
	}
	return recs, err
}

// A reason says why a scan should read sooner than its pace allows.
type reason uint32

const (
	largeBacklog reason = 1 << iota // the sweep has found more work than it can read
	lanesMissing                    // the pod may not know all of its lanes
	gap                             // change notifications were lost
	announced                       // a notification has shown that the lanes are not empty
	discovered                      // the scan has found a lane that the pod did not know
	linesListed                     // the scan of the heads has completed a round
)

// A pace limits how often a scan reads.
type pace struct {
	interval time.Duration // the shortest pause
	ratio    int64         // the pause lasts this many times as long as the work before it
	longest  time.Duration
}

// pauseAfter returns the pause after work that has taken the given time.
func (p pace) pauseAfter(took time.Duration) time.Duration {
	return max(p.interval, min(time.Duration(p.ratio)*took, p.longest))
}

// A pacer makes the goroutine of a scan wait, and lets other goroutines hurry it. A reason stays pending
// until the scan takes it, and only a new one wakes the scan.
type pacer struct {
	wake    chan struct{}
	reasons atomic.Uint32
}

func newPacer() *pacer { return &pacer{wake: make(chan struct{}, 1)} }

func (p *pacer) hurry(r reason) {
	if !p.pending(r) {
		p.note(r)
		clock.Signal(p.wake)
	}
}

// note is like hurry, but does not wake the scan.
func (p *pacer) note(r reason) { p.reasons.Or(uint32(r)) }

func (p *pacer) pending(r reason) bool { return p.reasons.Load()&uint32(r) != 0 }

func (p *pacer) take(r reason) bool { return p.reasons.And(^uint32(r))&uint32(r) != 0 }

// forever is a pause that only a reason ends.
const forever = time.Duration(math.MaxInt64)
