package explain

import (
	"fmt"

	"github.com/belfry-io/belfry/core"
)

// Streak returns the failures of the job's regular work. Times is 0 if the job is not failing.
func Streak(j *core.JobStatus) core.FailureStreak {
	switch {
	case j.FailureStreak != nil:
		return *j.FailureStreak
	case j.PodFailure != nil:
		return core.FailureStreak{Times: j.PodFailure.Times, Since: j.PodFailure.Since}
	}
	// The status may come from an older server, which reports no streak.
	visible, ended := streakInHistory(j)
	failures := j.Counts.Failed + j.Counts.TimedOut + j.Counts.Lost
	visible.AtLeast = !ended && visible.Times > 0 && failures > uint64(visible.Times)
	return visible
}

// streakInHistory counts the latest failures in j.Recent, and reports whether a success precedes
// them there.
func streakInHistory(j *core.JobStatus) (streak core.FailureStreak, ended bool) {
	for o := range RegularOutcomes(j) {
		if o.Kind == core.Succeeded {
			return streak, true
		}
		if Bad(o.Kind) {
			streak.Times++
			streak.Since = o.Fire
		}
	}
	return streak, false
}

// InARow returns a phrase such as "14 times in a row" or "at least 5 times in a row".
func InARow(streak core.FailureStreak) string {
	text := fmt.Sprintf("%d times in a row", streak.Times)
	if streak.AtLeast {
		return "at least " + text
	}
	return text
}
