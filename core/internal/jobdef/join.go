package jobdef

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// MaxRequiredJobs is the maximum length of [jobtype.Job.Requires].
const MaxRequiredJobs = 16

// RequiredJob returns the entry of [jobtype.Job.Requires] that covers an upstream job, or "" if there is
// none. A job that core.Scheduler.RunWith has created counts as its original.
func (j *Job) RequiredJob(upstream string) string {
	original, _, _ := strings.Cut(upstream, RunOfInfix+keyspace.TaskMark)
	if slices.Contains(j.Requires, original) {
		return original
	}
	return ""
}

// join validates [jobtype.Job.Requires] and [jobtype.Job.RequiresWithin].
func (c *jobValidator) join(job *Job) {
	c.Between("requires_within", job.RequiresWithin, 0, validate.MaxDuration)
	if len(job.Requires) == 0 {
		if job.RequiresWithin != 0 {
			c.Field("requires_within", "a time window is set, but the job requires no upstream jobs", "set requires as well, or remove requires_within")
		}
		return
	}
	if len(job.Requires) > MaxRequiredJobs {
		c.Field("requires", fmt.Sprintf("the field lists %d jobs", len(job.Requires)),
			fmt.Sprintf("list at most %d, and collect further ones in an intermediate job", MaxRequiredJobs))
		return
	}

	for i, id := range job.Requires {
		c.ID("requires", id)
		if id == job.ID {
			c.Field("requires", "the job would wait for itself forever", "list only other jobs")
		}
		if slices.Index(job.Requires, id) < i {
			c.Field("requires", fmt.Sprintf("%q is listed twice", id), "list each job once")
		}
	}
	if job.FireSchedule() != schedule.Manual() && !job.FireSchedule().Malformed() {
		c.Field("requires", "a job with this field starts when its upstream jobs have succeeded, so it cannot have fire times of its own",
			`set the schedule to "manual", and schedule the upstream jobs instead`)
	}
}
