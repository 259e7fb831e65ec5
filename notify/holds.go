package notify

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// These limits bound the periods of holds that the state remembers.
const (
	holdMemory     = 90 * 24 * time.Hour
	maxHoldPeriods = 200
)

// trackHolds updates m.Holds from the holds that are in effect or have ended recently.
func (m *state) trackHolds(x *snapshot) {
	for _, period := range x.pastHolds {
		m.putHold(period)
	}
	for i := range x.holds {
		h := &x.holds[i]
		// Version 0.3.0 does not record when it ends a hold, so assume that it lasts until the next check.
		m.putHold(core.HoldPeriod{Queue: h.Queue, Strict: h.Strict, From: h.Since, To: x.now.Add(checkInterval)})
	}

	m.Holds = slices.DeleteFunc(m.Holds, func(p core.HoldPeriod) bool { return x.now.Sub(p.To) > holdMemory })
	slices.SortFunc(m.Holds, func(a, b core.HoldPeriod) int { return b.To.Compare(a.To) })
	m.Holds = m.Holds[:min(len(m.Holds), maxHoldPeriods)]
	slices.SortFunc(m.Holds, func(a, b core.HoldPeriod) int { return a.From.Compare(b.From) })
}

// putHold adds a period, or updates its end if it is known.
func (m *state) putHold(period core.HoldPeriod) {
	for i := range m.Holds {
		known := &m.Holds[i]
		if known.Queue == period.Queue && known.Strict == period.Strict && known.From.Equal(period.From) {
			known.To = period.To
			return
		}
	}
	m.Holds = append(m.Holds, period)
}

// timeOnHold returns for how much of the time between from and to at least one hold has stopped the
// job.
func (m *state) timeOnHold(j *core.Job, from, to time.Time) time.Duration {
	var total time.Duration
	for _, period := range m.Holds {
		start := explain.Later(period.From, from)
		length := min(period.To.Sub(start), to.Sub(start))
		hold := core.Hold{Queue: period.Queue, Strict: period.Strict}
		if length > 0 && hold.Stops(j) {
			total += length
			from = start.Add(length)
		}
	}
	return total
}

// holdsQueue reports whether a hold covers the queue.
func (x *snapshot) holdsQueue(queue string) bool {
	return slices.ContainsFunc(x.holds, func(h core.Hold) bool { return h.Covers(queue) })
}

// holdsJob reports whether a hold stops the job.
func (x *snapshot) holdsJob(j *core.Job) bool {
	return slices.ContainsFunc(x.holds, func(h core.Hold) bool { return h.Stops(j) })
}

// isDelay reports whether a notice of this kind is about work that has not started.
func isDelay(kind string) bool { return kind == Overdue || kind == Unserved }

// duringHold adjusts the conditions of a job that a hold stops. The job is meant to wait, and its
// pods may be down for the maintenance, so a delay causes no new alert. A delay that was reported
// earlier stays open, because the hold does not show that it has ended.
func (x *snapshot) duringHold(j *core.Job, c *alertState, found []condition) []condition {
	if !x.holdsJob(j) {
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
