package health

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Upstream returns the definitions of the jobs that join requires, except for those that are absent
// or unknown.
func (r KnownJobs) Upstream(join *core.Job) (required []*core.Job) {
	for _, id := range join.Requires {
		if job := r[id]; job != nil && !job.Deleted {
			required = append(required, &job.Job)
		}
	}
	return required
}

// MissingWindow explains why a join without a time window can pair the wrong runs. If one required job
// fires more often than another, it catches up after a failure, so only jobs that fire equally often stay
// apart. The result is the zero value for all other jobs.
func (r KnownJobs) MissingWindow(join *core.Job, now time.Time) Obstacle {
	if join.RequiresWithin > 0 {
		return Obstacle{}
	}
	required := r.Upstream(join)
	for i, a := range required {
		for _, b := range required[i+1:] {
			if !keepPace(a.Schedule.For(a.ID), b.Schedule.For(b.ID), now) {
				continue
			}
			return Obstacle{
				Kind:   ObstacleJoinWindow,
				Cause:  fmt.Sprintf("it has no time window, so one failure of %s or %s can shift all later pairs", a.ID, b.ID),
				Remedy: Advise("set requires_within to just over the time between the fire times that belong together"),
			}
		}
	}
	return Obstacle{}
}

// keepPace reports whether both schedules recur, and neither gets more than one fire time ahead.
func keepPace(a, b core.Schedule, now time.Time) bool {
	const rounds = 32 // more than a month of a daily job
	fireA, fireB := a.Next(now), b.Next(now)
	for range rounds {
		if fireA.IsZero() || fireB.IsZero() {
			return false
		}
		nextA, nextB := a.Next(fireA), b.Next(fireB)
		if nextA.Before(fireB) || nextB.Before(fireA) {
			return false
		}
		fireA, fireB = nextA, nextB
	}
	return true
}
