package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// holdMemory is how long the state remembers a hold that has ended.
const holdMemory = 90 * 24 * time.Hour

// A holdPeriod is the time that a hold has lasted, as far as the checks have seen.
type holdPeriod struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"` // the last check that saw the hold
}

// trackHolds updates the period of each hold that is in effect.
func (m *state) trackHolds(x *snapshot) {
	maps.DeleteFunc(m.Holds, func(_ string, p holdPeriod) bool { return x.now.Sub(p.To) > holdMemory })
	for i := range x.holds {
		h := &x.holds[i]
		period, known := m.Holds[h.Queue]
		if !known || !period.To.Equal(m.LastCheck) { // extending a hold resets its Since, but not its period
			period.From = h.Since
		}
		period.To = x.now
		if m.Holds == nil {
			m.Holds = map[string]holdPeriod{}
		}
		m.Holds[h.Queue] = period
	}
}

// timeOnHold returns how long the latest hold has stopped the job after the given time.
func (m *state) timeOnHold(j *core.Job, after time.Time) time.Duration {
	if j.IsMonitoring() {
		return 0
	}
	var longest time.Duration
	for _, queue := range []string{"", cmp.Or(j.Queue, core.DefaultQueue)} {
		period, known := m.Holds[queue]
		if known {
			end := period.To.Add(checkInterval) // the hold may have lasted until the next check
			longest = max(longest, end.Sub(explain.Later(period.From, after)))
		}
	}
	return longest
}

// holdsQueue reports whether a hold covers the queue.
func (x *snapshot) holdsQueue(queue string) bool {
	return slices.ContainsFunc(x.holds, func(h core.Hold) bool { return h.Covers(queue) })
}

// isDelay reports whether a notice of this kind is about work that has not started.
func isDelay(kind string) bool { return kind == Overdue || kind == Unserved }

// duringHold adjusts the conditions of a job that a hold stops. The job is meant to wait, and its
// pods may be down for the maintenance, so a delay causes no new alert. A delay that was reported
// earlier stays open, because the hold does not show that it has ended.
func (x *snapshot) duringHold(j *core.Job, c *alertState, found []condition) []condition {
	if !slices.ContainsFunc(x.holds, func(h core.Hold) bool { return h.Stops(j) }) {
		return found
	}
	found = slices.DeleteFunc(found, func(t condition) bool { return isDelay(t.kind) })
	for _, kind := range []string{Overdue, Unserved} {
		_, reported := c.Reported[kind]
		if reported {
			found = append(found, condition{kind: kind})
		}
	}
	return found
}

// freezes reports whether a hold keeps a summary of the given kind and queue from being opened or
// resolved, for the reasons in [snapshot.duringHold].
func (x *snapshot) freezes(kind, queue string) bool { return isDelay(kind) && x.holdsQueue(queue) }
