package core

import "slices"

// A startLog is the sliding-window log of a group's rate limit. A logged time is never earlier than
// the real start, so the limit holds for the real start times (R23).
type startLog struct {
	Window  micros       `json:"per"`           // longest window among the group's rate limits
	Entries []startCount `json:"log,omitempty"` // oldest first
}

// A startCount is a number of starts at or before a time.
type startCount struct {
	At micros `json:"t"`
	N  int    `json:"n"`
}

// maxStartCounts is the maximum length of a startLog. A longer log is shortened by merging entries.
const maxStartCounts = 64

// IsZero reports whether the log is omitted from the group's record.
func (l startLog) IsZero() bool { return l.Window == 0 }

// advance returns the log at now, with started new starts. It drops the starts that have left the
// window. pending is the number of slots whose starts are still to be logged.
func (l startLog) advance(now micros, started, pending int, requests []slotRequest) startLog {
	next := startLog{Window: l.Window}
	for _, e := range l.Entries {
		if e.At+l.Window > now {
			next.Entries = append(next.Entries, e)
		}
	}
	if started > 0 && !breakRate {
		if n := len(next.Entries); n > 0 {
			now = max(now, next.Entries[n-1].At) // another pod's clock may be ahead
		}
		next.Entries = append(next.Entries, startCount{At: now, N: started})
	}
	if len(next.Entries) > maxStartCounts {
		next.Entries = mergeClosest(next.Entries)
	}
	if len(next.Entries)+pending == 0 {
		next.Window = 0
	}
	for i := range requests {
		next.Window = max(next.Window, toMicros(requests[i].rate.Per))
	}
	return next
}

// mergeClosest adds one entry to the next one. It picks the entry whose starts are delayed least.
func mergeClosest(entries []startCount) []startCount {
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
func (l startLog) admits(rate Rate, now micros, others int) bool {
	if rate.IsZero() {
		return true
	}
	n, _ := l.within(rate, now)
	return n+others < rate.Starts
}

// within returns the number of starts in the rate's window that ends at now. It also returns when
// the oldest of them leaves the window, or 0 if there is none.
func (l startLog) within(rate Rate, now micros) (n int, expiry micros) {
	for _, e := range slices.Backward(l.Entries) {
		if end := e.At + toMicros(rate.Per); end > now {
			n, expiry = n+e.N, end
		}
	}
	return n, expiry
}

// retryAt returns when a refused request should be repeated because of its rate limit, or 0 if it
// has none.
func (l startLog) retryAt(rate Rate, now micros) micros {
	if rate.IsZero() {
		return 0
	}
	soon := now + min(toMicros(rate.Per)/20, toMicros(groupPoll))
	if n, expiry := l.within(rate, now); expiry != 0 && (n >= rate.Starts || expiry < soon) {
		return expiry
	}
	return soon // other pods hold the remaining starts or are first in line
}
