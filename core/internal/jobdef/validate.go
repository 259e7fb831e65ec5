package jobdef

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// Limits of a definition.
const (
	MaxDownstreamJobs = 8   // jobs in each of on_success, on_failure and on_end
	MaxGroupSlots     = 200 // slots in a group
	MaxPriority       = 100 // the lowest priority is its negative
	maxCalendars      = 8   // calendars per job
)

// Validate checks the job's definition.
func (j Job) Validate() error {
	var c jobValidator
	c.jobID(&j)
	if j.Handler != "" {
		c.ID("handler", j.Handler)
	}
	if j.Handler == newerHandler {
		c.Field("handler", fmt.Sprintf("%q is a reserved placeholder", newerHandler), "specify the job's real handler")
	}
	if j.Queue != "" {
		c.Name("queue", j.Queue, validate.MaxName)
	}

	c.Add(j.content().Check())
	c.Add(j.CheckSecrets())
	c.schedule(j)
	c.bounds(&j)
	c.policies(j)
	c.Between("timeout", j.Timeout, 0, validate.MaxDuration)
	c.Between("jitter", j.Jitter, 0, validate.MaxDuration)
	c.Within("priority", j.Priority, -MaxPriority, MaxPriority)
	c.Within("max_runs", j.MaxRuns, 0, 1<<40)
	c.Within("keep", j.Keep, -1, storetype.MaxSlots)
	if j.Retention != 0 {
		c.Between("retention", j.Retention, MinRetention.Duration(), validate.MaxDuration)
	}

	if j.Discard && !j.WaitsInLane() {
		c.Field("discard", "only an enqueued task can be discarded", "remove discard, and set a short retention")
	}
	if !j.Deadline.IsZero() && !j.WaitsInLane() {
		c.Field("deadline", "only an enqueued task can have a deadline", "remove deadline, and set not_after or a timeout")
	}
	c.year("deadline", j.Deadline)

	c.group(j)
	c.rate(&j)
	c.calendars(&j)
	c.everyPod(&j)
	c.afterCompletion(&j)
	c.join(&j)
	c.params(&j)
	c.description(&j)
	c.downstreamJobs("on_success", j.OnSuccess, j.ID)
	c.downstreamJobs("on_failure", j.OnFailure, j.ID)
	c.downstreamJobs("on_end", j.OnEnd, j.ID)
	if !j.NotBefore.IsZero() && !j.NotAfter.IsZero() && j.NotAfter.Before(j.NotBefore) {
		c.Field("not_after", j.NotAfter.Format(time.RFC3339)+" is before not_before", "swap the two values")
	}
	c.Labels("labels", j.Labels)
	return errors.Join(c.Errors...)
}

// A jobValidator collects the errors in a definition.
type jobValidator struct{ validate.Errors }

// ValidateStored is like Validate, but accepts a legacy schedule because the job may already be
// stored. The state transition rejects the schedule later if the job is new.
func (j Job) ValidateStored() error {
	j.Schedule = jobtype.Schedule(j.FireSchedule().Kept())
	return j.Validate()
}

func (c *jobValidator) schedule(job Job) {
	c.Add(job.FireSchedule().For(job.ID).Err())
	c.year("not_before", job.NotBefore)
	c.year("not_after", job.NotAfter)
}

func (c *jobValidator) year(field string, t time.Time) {
	outOfRange := t.Year() < 1970 || t.Year() > 2200
	if !t.IsZero() && outOfRange {
		c.Field(field, fmt.Sprintf("year %d is out of range", t.Year()), "use a year from 1970 to 2200")
	}
}

// bounds rejects settings that apply to fire times if the job has a manual schedule.
func (c *jobValidator) bounds(job *Job) {
	for _, f := range []struct {
		name  string
		given bool
	}{
		{"not_before", !job.NotBefore.IsZero()},
		{"not_after", !job.NotAfter.IsZero()},
		{"max_runs", job.MaxRuns != 0},
		{"jitter", job.Jitter != 0},
	} {
		if f.given && job.FireSchedule() == schedule.Manual() {
			c.Field(f.name, "this field does not apply to a manual schedule, which has no fire times", "remove the field")
		}
	}
}

func (c *jobValidator) policies(job Job) {
	c.Enum("overlap", int(job.Overlap), int(jobtype.OverlapReplace))
	c.Enum("recover", int(job.Recover), int(jobtype.RecoverAbandon))
	c.Enum("claim", int(job.Claim), int(jobtype.ClaimAt))
	c.Enum("disconnect", int(job.Disconnect), int(jobtype.DisconnectStop))
	c.Enum("misfire.mode", int(job.Misfire.Mode), int(jobtype.MisfireAll))
	c.Between("misfire.after", job.Misfire.After, 0, validate.MaxDuration)
	c.Between("misfire.until", job.Misfire.Until, 0, validate.MaxDuration)
	c.Within("misfire.limit", job.Misfire.Limit, 0, maxMisfireLimit)
	c.Within("retry.max", job.Retry.Max, 0, 1000)
	c.Between("retry.delay", job.Retry.Delay, 0, validate.MaxDuration)
	c.Between("retry.cap", job.Retry.Cap, 0, validate.MaxDuration)
	if jitter := job.Retry.Jitter; jitter < 0 && jitter != noRetryJitter || jitter > 1 || math.IsNaN(jitter) {
		c.Field("retry.jitter", fmt.Sprintf("%v is out of range", jitter), "use 0 to 1, or -1 for no jitter")
	}
}

func (c *jobValidator) group(job Job) {
	if job.Group != "" {
		c.IDOf("group", job.Group, validate.MaxName, validate.IDPunctuation)
	} else if job.GroupLimit != 0 {
		c.Field("group_limit", "a limit is set, but the job has no group", "set group as well")
	}
	c.Within("group_limit", job.GroupLimit, 0, MaxGroupSlots)

	switch {
	case !job.Ordered: // the other cases apply only to ordered tasks
	case !job.WaitsInLane():
		c.Field("ordered", "only an enqueued task can be ordered", "remove ordered")
	case job.Group == "":
		c.Field("ordered", "the task has no group within which to keep its order", "set group as well")
	case job.GroupLimit > 1:
		c.Field("ordered", fmt.Sprintf("ordered tasks run one at a time, but group_limit is %d", job.GroupLimit), "remove group_limit or ordered")
	}
}

func (c *jobValidator) downstreamJobs(field string, jobs []string, id string) {
	if len(jobs) > MaxDownstreamJobs {
		c.Field(field, fmt.Sprintf("the field lists %d jobs", len(jobs)), fmt.Sprintf("list at most %d", MaxDownstreamJobs))
		return
	}
	for _, job := range jobs {
		c.ID(field, job)
		if job == id {
			c.Field(field, "the job would trigger itself forever", "list only other jobs")
		}
	}
}

// jobID validates the ID of a job or a task.
func (c *jobValidator) jobID(job *Job) {
	recurring := job.FireSchedule().Fixed() == 0 && !job.FireSchedule().Malformed()
	switch {
	case !strings.Contains(job.ID, keyspace.TaskMark):
		c.ID("id", job.ID)
	case recurring || job.FireSchedule() == schedule.Manual():
		c.Field("id", fmt.Sprintf("%q contains %q, which is reserved for tasks", job.ID, keyspace.TaskMark), "use another character, or give the job a one-off schedule")
	case len(job.DaysOff) > 0:
		c.Field("days_off", "a task cannot use a calendar", "remove days_off")
	default:
		c.IDOf("id", job.ID, maxTaskID, validate.IDPunctuation+keyspace.TaskMark)
	}
}

// calendars validates [jobtype.Job.DaysOff].
func (c *jobValidator) calendars(job *Job) {
	if len(job.DaysOff) > maxCalendars {
		c.Field("days_off", fmt.Sprintf("the job lists %d calendars", len(job.DaysOff)), fmt.Sprintf("list at most %d", maxCalendars))
		return
	}
	for _, name := range job.DaysOff {
		c.Name("days_off", name, validate.MaxName)
	}
	if len(job.DaysOff) > 0 && job.FireSchedule().IsInstant() {
		c.Field("days_off", "this field does not apply to a one-off or manual schedule", "remove it")
	}
}
