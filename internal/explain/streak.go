package explain

import (
	"fmt"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Streak returns the failures of the job's regular work. Times is 0 if the job is not failing.
func Streak(j *core.JobStatus) jobtype.FailureStreak {
	switch {
	case j.FailureStreak != nil:
		return *j.FailureStreak
	case j.PodFailure != nil:
		return jobtype.FailureStreak{Times: j.PodFailure.Times, Since: j.PodFailure.Since}
	}
	return jobtype.FailureStreak{}
}

// InARow returns a phrase such as "14 times in a row" or "at least 5 times in a row".
func InARow(streak jobtype.FailureStreak) string {
	text := fmt.Sprintf("%d times in a row", streak.Times)
	if streak.AtLeast {
		return "at least " + text
	}
	return text
}
