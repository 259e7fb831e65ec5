package explain

import (
	"context"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// PodOf returns the name of the pod that ran an attempt of the run, or "" if it is unknown. It calls
// inspect only for an earlier attempt.
func (l *RunLog) PodOf(ctx context.Context, inspect func(context.Context, string) (core.JobStatus, error), number int) string {
	switch {
	case number == l.Attempt:
		return l.Pod
	case number < 1 || number > l.Attempt:
		return ""
	}
	job, err := inspect(ctx, l.Job)
	if err != nil {
		return ""
	}
	var attempts []jobtype.Attempt
	if run, outcome := latestRun(&job, l.Trigger); run != nil {
		attempts = run.Attempts
	} else if outcome != nil {
		attempts = outcome.Attempts.All()
	}
	for i := range attempts {
		if attempts[i].Number == number {
			return attempts[i].Pod
		}
	}
	return ""
}
