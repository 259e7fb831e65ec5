package archive

import (
	"cmp"
	"context"
	"maps"
	"path"
	"sync"
	"time"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	roomPoll    = 50 * time.Millisecond
	ledgerPoll  = 250 * time.Millisecond // while another pod expires the archive
	maxRoomWait = 10 * time.Second
)

// backpressure counts what a writer uploads, and makes uploads wait while expiry has not kept up. Without
// that, a job that prints quickly would fill the disk faster than expiry frees it.
type backpressure struct {
	limits    limits
	reportNow chan struct{}

	mu         sync.Mutex
	uploads    uploads // not yet in the ledger
	inFlight   int64
	lastReport time.Time
	size       int64  // of the archive, according to the last report
	unbounded  bool   // expiry or the ledger has failed, so waiting would not help
	failure    string // why the archive does not keep its limits
}

// uploads describes stored objects.
type uploads struct {
	bytes int64
	small map[string]int // number of objects that compaction can merge, by folder
}

// reserve waits until the archive has room for size bytes, but at most for maxRoomWait. The caller
// must then call release.
func (r *backpressure) reserve(ctx context.Context, size int64) {
	for waited := time.Duration(0); ; waited += roomPoll {
		r.mu.Lock()
		used := r.size + r.uploads.bytes
		fits := used+r.inFlight+size <= r.limits.pauseAt() || r.inFlight == 0 && used <= r.limits.maxSize
		if fits || r.unbounded || waited >= maxRoomWait || ctx.Err() != nil {
			r.inFlight += size
			r.mu.Unlock()
			return
		}
		news := r.uploads.bytes > 0 || time.Since(r.lastReport) >= ledgerPoll
		r.mu.Unlock()
		if news && used > r.limits.maxSize {
			signal(r.reportNow)
		}
		ctxtime.Sleep(ctx, roomPoll)
	}
}

// release ends a reservation. The key is empty if the object was not stored.
func (r *backpressure) release(size int64, key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight -= size
	if key == "" {
		return
	}
	r.uploads.bytes += size
	if isSmall(key) {
		r.uploads.small[path.Dir(key)]++
	}
	if r.uploads.bytes >= r.limits.reportAt() || r.uploads.small[path.Dir(key)] == 4*tierWidth {
		signal(r.reportNow)
	}
}

func (r *backpressure) unreported() uploads {
	r.mu.Lock()
	defer r.mu.Unlock()
	return uploads{bytes: r.uploads.bytes, small: maps.Clone(r.uploads.small)}
}

// reported notes that the ledger l includes some uploads.
func (r *backpressure) reported(u uploads, l *ledger, expiryFailed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.uploads.bytes -= u.bytes
	for folder, n := range u.small {
		r.uploads.small[folder] -= n
	}
	maps.DeleteFunc(r.uploads.small, func(_ string, n int) bool { return n == 0 })
	r.size = l.size()
	r.lastReport = time.Now()
	r.unbounded = expiryFailed
	r.failure = cmp.Or(l.Failures[choreExpire], l.Failures[chorePurge], l.Failures[choreCompact])
}

// reportFailed lets uploads continue until the next report.
func (r *backpressure) reportFailed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unbounded = true
}

// upkeepFailure returns why the archive does not keep its limits, or "".
func (r *backpressure) upkeepFailure() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failure
}
