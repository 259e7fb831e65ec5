package joblinks

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// sampledFireTimes is how many fire times of each job the check compares. For a daily job they
// include the short day on which daylight saving time begins.
const sampledFireTimes = 400

// wideWindow checks the time window of a join against the schedules of its required jobs. A window
// that only covers several runs of the more frequent job is fine, because those count as one.
func wideWindow(join *core.Job, required []*core.Job, now time.Time) *WideWindow {
	for i, a := range required {
		for _, b := range required[i+1:] {
			if !reachesTwo(a.Schedule, b.Schedule, join.RequiresWithin, now) || !reachesTwo(b.Schedule, a.Schedule, join.RequiresWithin, now) {
				continue
			}
			return &WideWindow{
				Job:     join.ID,
				Problem: fmt.Sprintf("its %s time window reaches the next runs of %s and %s", timetext.Short(join.RequiresWithin), a.ID, b.ID),
				Remedy:  "shorten requires_within to just over the time between the fire times that belong together",
			}
		}
	}
	return nil
}

// reachesTwo reports whether an upcoming fire time of s has two fire times of other within the window.
func reachesTwo(s, other core.Schedule, window time.Duration, now time.Time) bool {
	fire := now
	for range sampledFireTimes {
		fire = s.Next(fire)
		if fire.IsZero() {
			return false
		}
		first := other.Next(fire.Add(-window - time.Microsecond))
		if first.IsZero() {
			return false
		}
		if second := other.Next(first); !second.IsZero() && second.Sub(fire) <= window {
			return true
		}
	}
	return false
}
