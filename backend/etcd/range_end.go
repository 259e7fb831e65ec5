package etcd

import (
	"encoding/binary"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// etcd counts every key in a range, even if the request has a limit. Reading a page of 200 jobs out
// of a million would visit all later jobs too. To avoid that, the store estimates from the previous
// page where the next page ends, and uses that as the end of the range. If the estimate was too
// short, it continues with a wider range.

// A listHint remembers the key range of the most recent List page.
type listHint struct {
	mu         sync.Mutex
	from, last string // first and last key of the page
}

// record remembers the first and last key of a page.
func (l *listHint) record(from, last string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.from, l.last = from, last
}

// A rangeEnds generates increasingly distant range ends for reading one List page.
type rangeEnds struct {
	prefix string // prefix of all requested keys
	near   string // first end to try; empty if there is no estimate
	common string // common prefix of the keys in the previous page
	drop   int    // number of bytes to drop from common for the next end
}

// ends returns the range ends to try for the page that follows the key after.
func (l *listHint) ends(prefix, after string) rangeEnds {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := rangeEnds{prefix: prefix}
	if after == "" || after != l.last || l.from >= l.last || !strings.HasPrefix(after, prefix) || !strings.HasPrefix(l.from, prefix) {
		return r
	}
	n := 0
	for n < len(l.from) && l.from[n] == l.last[n] {
		n++
	}
	r.common = after[:n]
	// Assume that keys are evenly distributed, and allow twice the span of the previous page.
	from, last := keyNumber(l.from[n:]), keyNumber(l.last[n:])
	if end := last + 2*(last-from); end < 1<<(8*keyNumberLen) {
		var b [8]byte
		binary.BigEndian.PutUint64(b[:], end<<(64-8*keyNumberLen))
		r.near = r.common + string(b[:keyNumberLen])
	}
	return r
}

// keyNumberLen is the number of key bytes that are interpreted as a number when estimating a range
// end.
const keyNumberLen = 6

func keyNumber(s string) uint64 {
	var b [8]byte
	copy(b[:keyNumberLen], s)
	return binary.BigEndian.Uint64(b[:]) >> (64 - 8*keyNumberLen)
}

// next returns the next range end, which is further away than the previous one. An empty result
// means the end of the prefix.
func (r *rangeEnds) next() (end string) {
	if r.near != "" {
		end, r.near = r.near, ""
		return end
	}
	if n := len(r.common) - r.drop; n > len(r.prefix) {
		r.drop = max(1, 2*r.drop)
		return prefixEnd(r.common[:n])
	}
	return ""
}

// dueHints remembers, for each queue, the time span of the most recent Due page that had more
// results after it.
type dueHints struct {
	mu    sync.Mutex
	of    map[string]dueSpan
	large map[string]time.Time // when a query of the queue last covered a large range
}

// A dueSpan holds the due times of the first and last entry of a page, in microseconds.
type dueSpan struct{ first, last int64 }

// maxDueHints is the maximum number of queues that dueHints remembers.
const maxDueHints = 64

// estimateEnd returns a time that is probably just past the first page of q. It returns false if it
// has no estimate earlier than q.To.
func (b *dueHints) estimateEnd(q *core.DueQuery) (to time.Time, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p, ok := b.of[q.Queue]
	if !ok {
		return to, false
	}
	span := max(p.last-p.first, 1)
	begin := max(q.From.UnixMicro(), p.first)
	if begin > p.last+span { // the remembered page covers a different time range
		return to, false
	}
	to = table.Time(begin + 2*span)
	return to, to.Before(q.To)
}

// record updates the hint for q.Queue after a page has been read.
func (b *dueHints) record(q *core.DueQuery, page []entry, more bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case more && len(page) > 0:
		if b.of == nil || len(b.of) >= maxDueHints {
			b.of = make(map[string]dueSpan)
		}
		b.of[q.Queue] = dueSpan{page[0].us, page[len(page)-1].us}
	case q.From.UnixMicro() <= b.of[q.Queue].first:
		delete(b.of, q.Queue)
	}
}

// The previous page does not help a query that starts elsewhere. In a large queue, the store
// therefore reads one stripe first. The merged page cannot extend beyond that stripe's page, so the
// other stripes need only a short range. Small queues do not need the additional round trip.
const (
	largeRange = 10_000      // number of keys that take etcd longer to count than a round trip
	largeFor   = time.Minute // how long a queue counts as large after such a range
)

// recordSize records the estimated number of keys in a query's range, excluding its first stripe.
func (b *dueHints) recordSize(queue string, keys int64) {
	if keys < largeRange {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.large == nil || len(b.large) >= maxDueHints {
		b.large = make(map[string]time.Time)
	}
	b.large[queue] = time.Now()
}

// isLarge reports whether a recent query of the queue covered a large range.
func (b *dueHints) isLarge(queue string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Since(b.large[queue]) < largeFor
}
