package semaphore

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/rules"
)

// A StartLog is the sliding-window log of a group's rate limit. A logged time is never earlier than
// the real start, so the limit holds for the real start times (R23).
type StartLog struct {
	Window  clock.Micros `json:"per"`           // longest window among the group's rate limits
	Entries []StartCount `json:"log,omitempty"` // oldest first
}

// A StartCount is a number of starts at or before a time.
type StartCount struct {
	At clock.Micros `json:"t"`
	N  int          `json:"n"`
}

// MaxStartCounts is the maximum length of a StartLog. A longer log is shortened by merging entries.
const MaxStartCounts = 64

// IsZero reports whether the log is omitted from the group's record.
func (l StartLog) IsZero() bool { return l.Window == 0 }

// Advance returns the log at now, with started new starts. It drops the starts that have left the
// window. pending is the number of slots whose starts are still to be logged.
func (l StartLog) Advance(now clock.Micros, started, pending int, requests []Request) StartLog {
	next := StartLog{Window: l.Window}
	for _, e := range l.Entries {
		if e.At+l.Window > now {
			next.Entries = append(next.Entries, e)
		}
	}

	if started > 0 && !rules.BreakRate {
		if n := len(next.Entries); n > 0 {
			now = max(now, next.Entries[n-1].At) // another pod's clock may be ahead
		}
		next.Entries = append(next.Entries, StartCount{At: now, N: started})
	}
	if len(next.Entries) > MaxStartCounts {
		next.Entries = MergeClosest(next.Entries)
	}

	if len(next.Entries)+pending == 0 {
		next.Window = 0
	}
	for i := range requests {
		next.Window = max(next.Window, clock.FromDuration(requests[i].Rate.Per))
	}
	return next
}

// MergeClosest adds one entry to the next one. It picks the entry whose starts are delayed least.
func MergeClosest(entries []StartCount) []StartCount {
	cost := func(i int) float64 { return float64(entries[i+1].At-entries[i].At) * float64(entries[i].N) }
	best := 0
	for i := range len(entries) - 1 {
		if cost(i) < cost(best) {
			best = i
		}
	}
	entries[best+1].N += entries[best].N
	return slices.Delete(entries, best, best+1)
}

// admits reports whether rate allows one more start at now, after others that are not logged yet.
func (l StartLog) admits(rate jobdef.Rate, now clock.Micros, others int) bool {
	if rate.IsZero() {
		return true
	}
	n, _ := l.Within(rate, now)
	return n+others < rate.Starts
}

// Within returns the number of starts in the rate's window that ends at now. It also returns when
// the oldest of them leaves the window, or 0 if there is none.
func (l StartLog) Within(rate jobdef.Rate, now clock.Micros) (n int, expiry clock.Micros) {
	for _, e := range slices.Backward(l.Entries) {
		if end := e.At + clock.FromDuration(rate.Per); end > now {
			n += e.N
			expiry = end
		}
	}
	return n, expiry
}

// RetryAt returns when a refused request should be repeated because of its rate limit, or 0 if it
// has none.
func (l StartLog) RetryAt(rate jobdef.Rate, now clock.Micros) clock.Micros {
	if rate.IsZero() {
		return 0
	}
	soon := now + min(clock.FromDuration(rate.Per)/20, clock.FromDuration(Poll))
	n, expiry := l.Within(rate, now)
	waitForExpiry := n >= rate.Starts || expiry < soon
	if expiry != 0 && waitForExpiry {
		return expiry
	}
	return soon // other pods hold the remaining starts or are first in line
}
