package core

import (
	"iter"
	"log/slog"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Job specifies what to run and when. It is plain data that can be stored, exported and compared.
// "go doc jobtype.Job" describes all of its fields. These are the most common:
//
//	core.Job{
//		ID:       "report",                        // required
//		Schedule: core.Cron("0 9 * * *", "UTC"),   // required
//		Handler:  "report",                        // default: the ID
//		Payload:  core.JSON(args),                 // passed to the handler
//		Timeout:  10 * time.Minute,                // for each attempt; default: none
//		Retry:    core.Retry{Max: 3},              // default: no retries
//		Overlap:  core.OverlapQueue,               // default: skip a fire time during a run
//		Queue:    "reports",                       // see Options.Queues
//	}
//
// A Job holds only the definition. [JobStatus] holds the runtime state, such as the next fire time
// and whether the job is paused. [Scheduler.Put] preserves the runtime state, so a program can
// safely call Put at every startup.
type Job jobtype.Job

// DefaultQueue is the queue used when a job's Queue or [Options.Queues] is empty.
const DefaultQueue = jobdef.DefaultQueue // "default"

// AllPods is the value of [jobtype.Job.EveryPod] that selects pods regardless of their labels.
const AllPods = jobdef.AllPods // "all"

// Validate checks the job's definition. It returns one [*FieldError] for each problem, combined
// with [errors.Join]. [Scheduler.Put], [Scheduler.Create] and [Scheduler.Edit] validate jobs
// automatically.
func (j Job) Validate() error { return j.internal().Validate() }

// IsTask reports whether the job was created by [Scheduler.Enqueue] or [Scheduler.RunWith].
func (j *Job) IsTask() bool { return j.internal().IsTask() }

// FireTimes returns an iterator over the job's scheduled fire times after t, in order. It respects
// the NotBefore and NotAfter fields. It ignores the MaxRuns and Jitter fields, and whether the job
// is paused. Each "H" in a cron expression stands for a value derived from a hash of the job's ID.
// A job with an invalid schedule or an [AfterCompletion] schedule has no fire times.
//
// The sequence can continue until the year 9999, so the caller should end the loop early.
func (j Job) FireTimes(t time.Time) iter.Seq[time.Time] { return j.internal().FireTimes(t) }

// Due returns the earliest time at which the job may run for the given fire time. The result is the
// fire time plus a deterministic delay of at most [jobtype.Job.Jitter].
func (j Job) Due(fire time.Time) time.Time {
	return jobdef.NewSpec(*j.internal(), 0).DueAt(clock.FromTime(fire)).Time()
}

// MisfireAfter returns how late the run for the given fire time can be before it counts as a
// misfire. If the job sets [jobtype.Misfire.After], the result is that value. Otherwise, the result depends
// on the interval between the job's fire times.
func (j *Job) MisfireAfter(fire time.Time) time.Duration {
	return jobdef.NewSpec(*j.internal(), 0).MisfireThreshold(clock.FromTime(fire)).Duration()
}

// LogValue implements [slog.LogValuer]. The logged value contains the job's ID, handler name and
// payload size. It omits the payload's contents.
func (j Job) LogValue() slog.Value {
	return slog.GroupValue(slog.String("id", j.ID), slog.String("handler", j.internal().HandlerName()), slog.Any("payload", j.Payload))
}

// MarshalJSON encodes the job in the job file format. It omits fields that have their default
// value.
func (j Job) MarshalJSON() ([]byte, error) { return j.internal().MarshalJSON() }

// UnmarshalJSON decodes the format written by MarshalJSON. It does not validate the job.
func (j *Job) UnmarshalJSON(b []byte) error { return j.internal().UnmarshalJSON(b) }

// IsMonitoring reports whether the job continues during a [admintype.Hold] that is not strict. These are the
// job of package notify, the one-off jobs that pass its messages to a handler, and the job with the
// ID "belfry:heartbeat", unless they have a Group or EveryPod.
func (j Job) IsMonitoring() bool { return j.internal().IsMonitoring() }

// Reruns reports whether the job's [Recover] policy repeats a run whose pod died or stopped.
func (j *Job) Reruns() bool { return j.internal().Reruns() }

// internal returns the same job with the engine's methods.
func (j *Job) internal() *jobdef.Job { return (*jobdef.Job)(j) }

// publicJob returns a copy of a stored definition, whose parameters the caller may edit.
func publicJob(stored *jobdef.Job) Job {
	j := Job(*stored)
	j.Params = jobdef.CloneParams(j.Params)
	return j
}
