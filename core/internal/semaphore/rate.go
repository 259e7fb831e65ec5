package semaphore

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
)

// StartLogs holds a group's recent starts. An override has its own log, so that it neither erases nor
// stretches the window of the jobs' own rates.
type StartLogs struct {
	Starts   StartLog `json:"starts,omitzero"`
	Override StartLog `json:"override,omitzero"`
	Replaced StartLog `json:"replaced,omitzero"` // for a suspended or replaced override with a longer window

	Shared SharedRates `json:"rates,omitempty"`
}

// all returns the logs in the order that breaks ties in knownStarts.
func (logs *StartLogs) all() [3]*StartLog {
	return [...]*StartLog{&logs.Override, &logs.Starts, &logs.Replaced}
}

// IsEmpty reports whether no log has a start or a window.
func (logs *StartLogs) IsEmpty() bool {
	for _, log := range logs.all() {
		if !log.IsZero() {
			return false
		}
	}
	return true
}

// LogOf returns the log against which a rate is checked.
func (logs *StartLogs) LogOf(limits *Limits) StartLog {
	if limits.RateOverridden {
		return logs.Override
	}
	return logs.Starts
}

// Counted returns the number of logged starts that count towards the rate that is in effect. Unless that
// is an override, it also returns the shared rate that has the fewest starts left.
func (logs *StartLogs) Counted(o Override, now clock.Micros) (starts int, shared jobtype.Rate) {
	limits := logs.Apply(o.Apply(OwnLimits{Limit: 1}), 0, now)
	if !limits.RateOverridden {
		shared = limits.Rate
	}
	log := logs.LogOf(&limits)
	starts, _ = log.Within(jobtype.Rate{Per: cmp.Or(shared.Per, log.Window.Duration())}, now)
	return starts, shared
}

// Advance returns the logs at now, with the new starts, and with the windows that the requests need.
// pending is the number of slots whose starts are still to be logged.
func (logs *StartLogs) Advance(now clock.Micros, started StartCount, pending int, requests []Request) StartLogs {
	next := *logs
	next.Shared = logs.Shared.after(requests, now)
	for _, log := range next.all() {
		*log = log.advance(now, started, pending)
	}
	for i := range requests {
		request := &requests[i]
		if !request.RateOverridden {
			next.Starts.Window = max(next.Starts.Window, clock.FromDuration(request.Rate.Per))
			for shared := range next.Shared.of(request.Limits, request.Due, now) {
				next.Starts.Window = max(next.Starts.Window, clock.FromDuration(shared.Rate.Per))
			}
			continue
		}
		next.Starts.Window = max(next.Starts.Window, clock.FromDuration(request.OwnWindow))
		next.setOverrideWindow(request.Rate.Per, now)
		if then := clock.FromDuration(request.ThenWindow); then > max(next.Override.Window, next.Replaced.Window) {
			next.Replaced = StartLog{Window: then, Entries: next.knownStarts(request.ThenWindow, now)}
		}
	}
	return next
}

// setOverrideWindow adapts the Override log to a rate, so that a longer window does not begin with a burst.
func (logs *StartLogs) setOverrideWindow(per time.Duration, now clock.Micros) {
	window := clock.FromDuration(per)
	switch {
	case window < logs.Override.Window && logs.Replaced.Window < logs.Override.Window:
		logs.Replaced = logs.Override
	case window > logs.Override.Window:
		logs.Override.Entries = logs.knownStarts(per, now)
		if window >= logs.Replaced.Window {
			logs.Replaced = StartLog{}
		}
	}
	logs.Override.Window = window
}

// knownStarts returns the entries of the log that has the most starts in a window.
func (logs *StartLogs) knownStarts(per time.Duration, now clock.Micros) []StartCount {
	count := func(log *StartLog) int {
		n, _ := log.Within(jobtype.Rate{Per: per}, now)
		return n
	}
	all := logs.all()
	fullest := slices.MaxFunc(all[:], func(a, b *StartLog) int { return count(a) - count(b) })
	return slices.Clone(fullest.Entries)
}

// FullUntil returns until when the logged starts use up a rate, or 0 if they do not.
func (logs *StartLogs) FullUntil(limits Limits, now clock.Micros) clock.Micros {
	current := logs.Advance(now, StartCount{}, 0, []Request{{Limits: limits}})
	started, expiry := current.LogOf(&limits).Within(limits.Rate, now)
	if limits.Rate.IsZero() || started < limits.Rate.Starts {
		return 0
	}
	return expiry
}

// Merge adds the logs that the group has in another store.
func (logs *StartLogs) Merge(other *StartLogs) {
	for i, log := range logs.all() {
		*log = log.merge(*other.all()[i])
	}
	logs.Shared = slices.Clone(logs.Shared)
	for _, rate := range other.Shared {
		logs.Shared = logs.Shared.with(rate)
	}
}

// Widens reports whether a window is longer than in the old logs, or the shared rates are other ones.
// The old logs must then be replaced.
func (logs *StartLogs) Widens(old *StartLogs) bool {
	for i, log := range logs.all() {
		if log.Window > old.all()[i].Window {
			return true
		}
	}
	return logs.Shared.differ(old.Shared)
}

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

func compareStarts(a, b StartCount) int {
	return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.N, b.N))
}

// maxStartCounts is the maximum length of a StartLog. A longer log is shortened by merging entries.
const maxStartCounts = 64

// IsZero reports whether the log is omitted from the group's record.
func (l StartLog) IsZero() bool { return l.Window == 0 }

// advance returns the log at now, with the new starts. It drops the starts that have left the window.
// pending is the number of slots whose starts are still to be logged.
func (l StartLog) advance(now clock.Micros, started StartCount, pending int) StartLog {
	next := StartLog{Window: l.Window}
	for _, e := range l.Entries {
		if e.At+l.Window > now {
			next.Entries = append(next.Entries, e)
		}
	}

	if started.N > 0 && !simswitch.BreakRate {
		i, _ := slices.BinarySearchFunc(next.Entries, started, compareStarts)
		next.Entries = slices.Insert(next.Entries, i, started)
	}
	if len(next.Entries) > maxStartCounts {
		next.Entries = mergeClosest(next.Entries)
	}

	if len(next.Entries)+pending == 0 {
		next.Window = 0
	}
	return next
}

// merge combines the logs that a group has in two stores. An entry that is in both logs came along with
// an earlier move and counts once.
func (l StartLog) merge(other StartLog) StartLog {
	all := slices.Concat(l.Entries, other.Entries)
	slices.SortFunc(all, compareStarts)
	all = slices.Compact(all)
	for len(all) > maxStartCounts {
		all = mergeClosest(all)
	}
	return StartLog{Window: max(l.Window, other.Window), Entries: all}
}

// mergeClosest adds one entry to the next one. It picks the entry whose starts are delayed least.
func mergeClosest(entries []StartCount) []StartCount {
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
func (l StartLog) admits(rate jobtype.Rate, now clock.Micros, others int) bool {
	if rate.IsZero() {
		return true
	}
	n, _ := l.Within(rate, now)
	return n+others < rate.Starts
}

// Within returns the number of starts in the rate's window that ends at now. It also returns when
// the oldest of them leaves the window, or 0 if there is none.
func (l StartLog) Within(rate jobtype.Rate, now clock.Micros) (n int, expiry clock.Micros) {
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
func (l StartLog) RetryAt(rate jobtype.Rate, now clock.Micros) clock.Micros {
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
