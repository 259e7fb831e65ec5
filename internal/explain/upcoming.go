package explain

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// maxCounted bounds the fire times that [Upcoming] counts to find where MaxRuns ends a schedule.
const maxCounted = 100_000

// Upcoming yields the times at or after from at which a stored job is still going to fire. A zero from
// includes overdue fire times. Unlike [core.Job.FireTimes], Upcoming respects the job's pause, its skips
// and MaxRuns. It assumes that no further fire time is skipped, which would extend the schedule.
func Upcoming(j *core.JobStatus, from time.Time) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		start := j.Next
		if j.Paused != nil {
			start = j.Paused.Until
		}
		if start.IsZero() || j.Problem != "" {
			return
		}
		if AfterCompletion(&j.Job) { // the later fire times depend on the end of each run
			if j.Paused == nil && !start.Before(from) {
				yield(start)
			}
			return
		}

		left := runsLeft(j)
		if left > maxCounted {
			start = Later(start, from)
		}
		for t := range unskipped(j, start) {
			if left <= 0 || !t.Before(from) && !yield(t) {
				return
			}
			left--
		}
	}
}

// runsLeft returns how many more scheduled runs MaxRuns allows.
func runsLeft(j *core.JobStatus) int {
	if _, once := OneOff(j.Schedule); once || j.MaxRuns == 0 {
		return math.MaxInt
	}
	left := j.MaxRuns - j.Progress.Runs
	for i := range j.Pending {
		// Progress omits queued runs. A run that waits for a slot in a group is still the next fire time.
		if r := &j.Pending[i]; r.State == core.RunQueued && !IsManual(r.Fire) && !r.Fire.Equal(j.Next) {
			left--
		}
	}
	return left
}

// unskipped yields the job's fire times at or after start that no skip covers.
func unskipped(j *core.JobStatus, start time.Time) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		for t := range j.FireTimes(start.Add(-time.Microsecond)) {
			if skip := SkipAt(j, t); skip != nil {
				unskipped(j, skip.Through.Add(time.Microsecond))(yield)
				return
			}
			if !yield(t) {
				return
			}
		}
	}
}

// SkipAt returns the job's active skip that covers t, or nil.
func SkipAt(j *core.JobStatus, t time.Time) *jobtype.Skip {
	i := slices.IndexFunc(j.Progress.Skips, func(s jobtype.Skip) bool { return !t.Before(s.From) && !t.After(s.Through) })
	if i < 0 {
		return nil
	}
	return &j.Progress.Skips[i]
}

// NextFireTimes returns the first n times of [Upcoming], formatted for display.
func NextFireTimes(j *core.JobStatus, n int) []FireTime {
	return FormatFireTimes(&j.Job, Upcoming(j, time.Time{}), n)
}
