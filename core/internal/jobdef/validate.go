package jobdef

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/storetype"
)

// Validate checks the job's definition.
func (j Job) Validate() error {
	var c jobValidator
	c.jobID(&j)
	if j.Handler != "" {
		c.ID("handler", j.Handler)
	}
	if j.Handler == newerHandler {
		c.Field("handler", fmt.Sprintf("%q is the placeholder that belfry 0.1.0 shows for a job that it cannot run", newerHandler), "export the job with this version of belfry, or specify its real handler")
	}
	if j.Queue != "" {
		c.Name("queue", j.Queue, validate.MaxName)
	}
	c.Add(j.Payload.Check())
	c.schedule(j)
	c.bounds(&j)
	c.policies(j)
	c.Between("timeout", j.Timeout, 0, validate.MaxDuration)
	c.Between("jitter", j.Jitter, 0, validate.MaxDuration)
	c.Within("priority", j.Priority, -100, 100)
	c.Within("max_runs", j.MaxRuns, 0, 1<<40)
	c.Within("keep", j.Keep, -1, storetype.MaxSlots)
	if j.Retention != 0 {
		c.Between("retention", j.Retention, LateOneOff.Duration(), validate.MaxDuration)
	}
	c.group(j)
	c.rate(&j)
	c.calendars(&j)
	c.everyPod(&j)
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
	j.Schedule = j.Schedule.Kept()
	return j.Validate()
}

func (c *jobValidator) schedule(j Job) {
	if err := j.Schedule.For(j.ID).Err(); err != nil {
		c.Add(err)
	}
	for _, b := range []struct {
		name string
		t    time.Time
	}{{"not_before", j.NotBefore}, {"not_after", j.NotAfter}} {
		if !b.t.IsZero() && (b.t.Year() < 1970 || b.t.Year() > 2200) {
			c.Field(b.name, fmt.Sprintf("year %d is out of range", b.t.Year()), "use a year from 1970 to 2200")
		}
	}
}

// bounds rejects settings that apply to fire times if the job has a manual schedule.
func (c *jobValidator) bounds(j *Job) {
	for _, f := range []struct {
		name  string
		given bool
	}{{"not_before", !j.NotBefore.IsZero()}, {"not_after", !j.NotAfter.IsZero()}, {"max_runs", j.MaxRuns != 0}, {"jitter", j.Jitter != 0}} {
		if f.given && j.Schedule == schedule.Manual() {
			c.Field(f.name, "this field does not apply to a manual schedule, which has no fire times", "remove the field")
		}
	}
}

func (c *jobValidator) policies(j Job) {
	c.Enum("overlap", int(j.Overlap), int(OverlapReplace))
	c.Enum("recover", int(j.Recover), int(RecoverRerun))
	c.Enum("claim", int(j.Claim), int(ClaimAt))
	c.Enum("disconnect", int(j.Disconnect), int(DisconnectStop))
	c.Enum("misfire.mode", int(j.Misfire.Mode), int(MisfireAll))
	c.Between("misfire.after", j.Misfire.After, 0, validate.MaxDuration)
	c.Between("misfire.until", j.Misfire.Until, 0, validate.MaxDuration)
	c.Within("misfire.limit", j.Misfire.Limit, 0, maxMisfireLimit)
	c.Within("retry.max", j.Retry.Max, 0, 1000)
	c.Between("retry.delay", j.Retry.Delay, 0, validate.MaxDuration)
	c.Between("retry.cap", j.Retry.Cap, 0, validate.MaxDuration)
	if j.Retry.Jitter < 0 || j.Retry.Jitter > 1 {
		c.Field("retry.jitter", fmt.Sprintf("%v is out of range", j.Retry.Jitter), "use 0 to 1")
	}
}

func (c *jobValidator) group(j Job) {
	if j.Group != "" {
		c.IDOf("group", j.Group, validate.MaxName, validate.IDPunctuation)
	} else if j.GroupLimit != 0 {
		c.Field("group_limit", "a limit is set, but the job has no group", "set group as well")
	}
	c.Within("group_limit", j.GroupLimit, 0, MaxGroupSlots)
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
func (c *jobValidator) jobID(j *Job) {
	switch {
	case !strings.Contains(j.ID, keyspace.TaskMark):
		c.ID("id", j.ID)
	case j.Schedule.Fixed() == 0 && !j.Schedule.Malformed() || j.Schedule == schedule.Manual():
		c.Field("id", fmt.Sprintf("%q contains %q, which is reserved for tasks", j.ID, keyspace.TaskMark), "use another character, or give the job a one-off schedule")
	case len(j.DaysOff) > 0:
		c.Field("days_off", "a task cannot use a calendar", "remove days_off")
	default:
		c.IDOf("id", j.ID, maxTaskID, validate.IDPunctuation+keyspace.TaskMark)
	}
}

// calendars validates [Job.DaysOff].
func (c *jobValidator) calendars(j *Job) {
	if len(j.DaysOff) > maxCalendars {
		c.Field("days_off", fmt.Sprintf("the job lists %d calendars", len(j.DaysOff)), fmt.Sprintf("list at most %d", maxCalendars))
		return
	}
	for _, name := range j.DaysOff {
		c.Name("days_off", name, validate.MaxName)
	}
	if len(j.DaysOff) > 0 && j.Schedule.IsInstant() {
		c.Field("days_off", "this field does not apply to a one-off or manual schedule", "remove it")
	}
}

const maxCalendars = 8 // calendars per job

const MaxDownstreamJobs = 8 // maximum number of jobs in each of on_success, on_failure and on_end

const MaxGroupSlots = 200 // maximum number of slots in a group
