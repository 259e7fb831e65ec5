package core

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
)

// Validate checks the job's definition. It returns one [*FieldError] for each problem, combined
// with [errors.Join]. [Scheduler.Put], [Scheduler.Create] and [Scheduler.Edit] validate jobs
// automatically.
func (j Job) Validate() error {
	var c validator
	c.jobID(&j)
	if j.Handler != "" {
		c.id("handler", j.Handler)
	}
	if j.Handler == newerHandler {
		c.field("handler", fmt.Sprintf("%q is the placeholder that belfry 0.1.0 shows for a job that it cannot run", newerHandler), "export the job with this version of belfry, or specify its real handler")
	}
	if j.Queue != "" {
		c.name("queue", j.Queue, maxName)
	}
	c.add(j.Payload.check())
	c.schedule(j)
	c.bounds(&j)
	c.policies(j)
	c.between("timeout", j.Timeout, 0, maxDuration)
	c.between("jitter", j.Jitter, 0, maxDuration)
	c.within("priority", j.Priority, -100, 100)
	c.within("max_runs", j.MaxRuns, 0, 1<<40)
	c.within("keep", j.Keep, -1, MaxSlots)
	if j.Retention != 0 {
		c.between("retention", j.Retention, lateOneOff.duration(), maxDuration)
	}
	c.group(j)
	c.rate(&j)
	c.calendars(&j)
	c.everyPod(&j)
	c.downstreamJobs("on_success", j.OnSuccess, j.ID)
	c.downstreamJobs("on_failure", j.OnFailure, j.ID)
	c.downstreamJobs("on_end", j.OnEnd, j.ID)
	if !j.NotBefore.IsZero() && !j.NotAfter.IsZero() && j.NotAfter.Before(j.NotBefore) {
		c.field("not_after", j.NotAfter.Format(time.RFC3339)+" is before not_before", "swap the two values")
	}
	c.labels("labels", j.Labels)
	return errors.Join(c...)
}

// validateStored is like Validate, but accepts a legacy schedule because the job may already be
// stored. The state transition rejects the schedule later if the job is new.
func (j Job) validateStored() error {
	j.Schedule = j.Schedule.Kept()
	return j.Validate()
}

func (c *validator) schedule(j Job) {
	if err := j.Schedule.For(j.ID).Err(); err != nil {
		c.add(err)
	}
	for _, b := range []struct {
		name string
		t    time.Time
	}{{"not_before", j.NotBefore}, {"not_after", j.NotAfter}} {
		if !b.t.IsZero() && (b.t.Year() < 1970 || b.t.Year() > 2200) {
			c.field(b.name, fmt.Sprintf("year %d is out of range", b.t.Year()), "use a year from 1970 to 2200")
		}
	}
}

// bounds rejects settings that apply to fire times if the job has a manual schedule.
func (c *validator) bounds(j *Job) {
	for _, f := range []struct {
		name  string
		given bool
	}{{"not_before", !j.NotBefore.IsZero()}, {"not_after", !j.NotAfter.IsZero()}, {"max_runs", j.MaxRuns != 0}, {"jitter", j.Jitter != 0}} {
		if f.given && j.Schedule == Manual() {
			c.field(f.name, "this field does not apply to a manual schedule, which has no fire times", "remove the field")
		}
	}
}

func (c *validator) policies(j Job) {
	c.enum("overlap", int(j.Overlap), int(OverlapReplace))
	c.enum("recover", int(j.Recover), int(RecoverRerun))
	c.enum("claim", int(j.Claim), int(ClaimAt))
	c.enum("disconnect", int(j.Disconnect), int(DisconnectStop))
	c.enum("misfire.mode", int(j.Misfire.Mode), int(MisfireAll))
	c.between("misfire.after", j.Misfire.After, 0, maxDuration)
	c.between("misfire.until", j.Misfire.Until, 0, maxDuration)
	c.within("misfire.limit", j.Misfire.Limit, 0, maxMisfireLimit)
	c.within("retry.max", j.Retry.Max, 0, 1000)
	c.between("retry.delay", j.Retry.Delay, 0, maxDuration)
	c.between("retry.cap", j.Retry.Cap, 0, maxDuration)
	if j.Retry.Jitter < 0 || j.Retry.Jitter > 1 {
		c.field("retry.jitter", fmt.Sprintf("%v is out of range", j.Retry.Jitter), "use 0 to 1")
	}
}

func (c *validator) group(j Job) {
	if j.Group != "" {
		c.idOf("group", j.Group, maxName, idPunctuation)
	} else if j.GroupLimit != 0 {
		c.field("group_limit", "a limit is set, but the job has no group", "set group as well")
	}
	c.within("group_limit", j.GroupLimit, 0, maxGroupSlots)
}

func (c *validator) downstreamJobs(field string, jobs []string, id string) {
	if len(jobs) > maxDownstreamJobs {
		c.field(field, fmt.Sprintf("the field lists %d jobs", len(jobs)), fmt.Sprintf("list at most %d", maxDownstreamJobs))
		return
	}
	for _, job := range jobs {
		c.id(field, job)
		if job == id {
			c.field(field, "the job would trigger itself forever", "list only other jobs")
		}
	}
}

const (
	maxID       = 200
	maxName     = 100
	maxPayload  = 256 << 10
	maxLabels   = 32
	maxLabel    = 200
	maxDuration = 10 * 365 * 24 * time.Hour
)

// maxReason is the maximum length in bytes of the reason for a pause, skip or cancellation.
const maxReason = 500

// A validator collects validation errors.
type validator []error

func (c *validator) add(err error) {
	if err != nil {
		*c = append(*c, err)
	}
}

func (c *validator) field(name, problem, remedy string) {
	*c = append(*c, &FieldError{Field: name, Problem: problem, Remedy: remedy})
}

// name validates the name of a queue, label, calendar or lock.
func (c *validator) name(field, v string, limit int) {
	c.chars(field, v, limit, "letters, digits and ._/:@-", func(r rune) bool {
		return r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r)) || strings.ContainsRune("._/:@-", r)
	})
}

// idPunctuation lists the characters besides letters, digits and spaces that an ID may contain.
const idPunctuation = "._/:@+-|=#$%&!?*'()"

// jobID validates the ID of a job or a task.
func (c *validator) jobID(j *Job) {
	switch {
	case !strings.Contains(j.ID, taskMark):
		c.id("id", j.ID)
	case j.Schedule.fixed() == 0 && j.Schedule.problem == "" || j.Schedule == Manual():
		c.field("id", fmt.Sprintf("%q contains %q, which is reserved for tasks", j.ID, taskMark), "use another character, or give the job a one-off schedule")
	case len(j.DaysOff) > 0:
		c.field("days_off", "a task cannot use a calendar", "remove days_off")
	default:
		c.idOf("id", j.ID, maxTaskID, idPunctuation+taskMark)
	}
}

// id validates a handler name, or the ID of a job that is not a task.
func (c *validator) id(field, v string) { c.idOf(field, v, maxID, idPunctuation) }

func (c *validator) idOf(field, v string, limit int, punctuation string) {
	c.chars(field, v, limit, "letters, digits, spaces and "+idPunctuation, func(r rune) bool {
		return unicode.IsLetter(r) || unicode.IsDigit(r) || r == ' ' || strings.ContainsRune(punctuation, r) || unicode.IsMark(r)
	})
	if v != strings.TrimSpace(v) {
		c.field(field, fmt.Sprintf("%q has a leading or trailing space", v), "remove it")
	}
}

func (c *validator) chars(field, v string, limit int, allowed string, ok func(rune) bool) {
	switch {
	case v == "":
		c.field(field, "the name is empty", "use a name made of "+allowed)
	case len(v) > limit:
		c.field(field, fmt.Sprintf("the value has %d bytes", len(v)), fmt.Sprintf("use at most %d", limit))
	case strings.ContainsFunc(v, func(r rune) bool { return !ok(r) }):
		c.field(field, fmt.Sprintf("%q contains an invalid character", v), "use "+allowed)
	}
}

func (c *validator) within(field string, v, low, high int) {
	if v < low || v > high {
		c.field(field, fmt.Sprintf("%d is out of range", v), fmt.Sprintf("use %d to %d", low, high))
	}
}

func (c *validator) between(field string, d, low, high time.Duration) {
	if d < low || d > high {
		c.field(field, fmt.Sprintf("%v is out of range", d), fmt.Sprintf("use %v to %v", low, high))
	}
}

// checkStorable returns an error if t cannot be encoded, in its own time zone or in UTC.
func checkStorable(field string, t time.Time) error {
	if _, err := t.MarshalText(); err != nil || t.After(maxInstant.time()) {
		return &FieldError{Field: field, Problem: fmt.Sprintf("%v is out of range", t), Remedy: "use a time before the year 10000"}
	}
	return nil
}

func (c *validator) enum(field string, v, high int) {
	if v > high {
		c.field(field, fmt.Sprintf("%d is not a valid value", v), "use one of the declared constants")
	}
}
