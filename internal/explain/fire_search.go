package explain

import (
	"time"

	"github.com/belfry-io/belfry/core"
)

// manualOffset is the offset of the first unscheduled run within its millisecond.
const manualOffset = 500 * time.Microsecond

// IsManual reports whether a fire time comes from a request or an upstream job, and not from the schedule.
func IsManual(fire time.Time) bool {
	return time.Duration(fire.Nanosecond())%time.Millisecond >= manualOffset
}

// NextFire returns the first fire time after t within the job's bounds, or the zero time if there
// is none.
func NextFire(job *core.Job, t time.Time) time.Time {
	if t.Before(job.NotBefore) {
		t = job.NotBefore.Add(-time.Millisecond)
	}
	next := job.Schedule.For(job.ID).Next(t)
	if !job.NotAfter.IsZero() && next.After(job.NotAfter) {
		return time.Time{}
	}
	return next
}

// PreviousFire returns the last fire time before t within the job's bounds, or the zero time if
// there is none. Schedules can only iterate forward, so it uses a binary search for the latest
// instant whose next fire time is before t.
func PreviousFire(job *core.Job, t time.Time) time.Time {
	earlier := func(x time.Time) bool {
		next := NextFire(job, x)
		return !next.IsZero() && next.Before(t)
	}
	low, step := t, time.Second
	for !earlier(low) {
		if low = t.Add(-step); low.Year() < 1970 {
			return time.Time{}
		}
		step *= 2
	}
	high := t
	for high.Sub(low) > time.Millisecond {
		middle := low.Add(high.Sub(low) / 2)
		if earlier(middle) {
			low = middle
		} else {
			high = middle
		}
	}
	return NextFire(job, low)
}

// EarliestEnd returns the earliest time at which a run with the given fire time can have ended, as
// a lower bound for searches. A manual run can end before its fire time, because that time is
// rounded up and comes from a different clock.
func EarliestEnd(fire time.Time) time.Time { return fire.Add(-5 * time.Second) }
