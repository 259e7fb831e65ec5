package explain

import (
	"iter"
	"time"

	"github.com/belfry-io/belfry/core"
)

// lateOneOff is how far in the past the time of a new one-off job may be for the engine to accept
// it.
const lateOneOff = time.Minute

// PreviewFrom returns the earliest fire time that a job with schedule s can have if it is stored at
// now.
func PreviewFrom(s core.Schedule, now time.Time) time.Time {
	if _, once := OneOff(s); once {
		return now.Add(-lateOneOff)
	}
	return now
}

// FireTimesFrom yields the fire times at or after from, as [core.Scheduler.Backfill] counts them.
// Unlike [core.Job.FireTimes], it can yield the Unix epoch.
func FireTimesFrom(j *core.Job, from time.Time) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		epoch := time.Unix(0, 0).UTC()
		atEpoch := !from.After(epoch) && !j.NotBefore.After(epoch) && j.Schedule.For(j.ID).Next(time.Time{}).Equal(epoch)
		if !atEpoch || yield(epoch) {
			j.FireTimes(from.Add(-time.Microsecond))(yield)
		}
	}
}
