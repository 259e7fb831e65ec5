package explain

import (
	"time"

	"github.com/belfry-io/belfry/core"
)

// AfterCompletion reports whether the job's interval starts at the end of each run.
func AfterCompletion(job *core.Job) bool { return job.Schedule.CompletionInterval() > 0 }

// AwaitsCompletion reports whether the job's next fire time is unknown until its active run ends.
func AwaitsCompletion(j *core.JobStatus) bool {
	enabled := j.Problem == "" && j.Paused == nil && !j.ScheduleEnded() && !j.Deleted
	return enabled && AfterCompletion(&j.Job) && j.Next.IsZero()
}

// EarliestNext returns the job's next fire time. If that time depends on the end of an active run,
// it assumes that the run ends now. It returns the zero time if the job has no next fire time.
func EarliestNext(j *core.JobStatus, now time.Time) time.Time {
	if AwaitsCompletion(j) {
		return now.Add(j.Schedule.CompletionInterval())
	}
	return j.Next
}
