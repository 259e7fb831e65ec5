package core

import (
	"iter"
	"log/slog"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A Job specifies what to run and when. It is plain data that can be stored, exported and compared.
// Only ID and Schedule are required. Any other field uses its default if left at zero.
//
// A Job holds only the definition. [JobStatus] holds the runtime state, such as the next fire time
// and whether the job is paused. [Scheduler.Put] preserves the runtime state, so a program can
// safely call Put at every startup.
type Job struct {
	// ID uniquely identifies the job. It is at most 200 bytes long and may contain Unicode letters
	// and digits, interior spaces, and the characters ". _ / : @ + - | = # $ % & ! ? * ' ( )". The
	// character "~" is reserved for tasks (see [TaskID]).
	ID string `json:"id"`

	// Handler is the name of the handler to run, and defaults to ID. Only pods that have registered
	// this handler claim the job.
	Handler string `json:"handler,omitempty"`

	// Payload is passed to the handler and is limited to 256 KiB. Create it with [JSON], [Bytes] or
	// [Kind.Job].
	Payload Payload `json:"payload,omitzero"`

	// Schedule determines the fire times. Create it with [Every], [Cron], [At], [Union],
	// [AfterCompletion] or [Manual].
	Schedule Schedule `json:"schedule"`

	Overlap    Overlap    `json:"overlap,omitempty"`    // policy for a fire time that is due while an earlier run is active; default: skip
	Misfire    Misfire    `json:"misfire,omitzero"`     // policy for fire times that were not claimed in time; default: run the latest
	Recover    Recover    `json:"recover,omitempty"`    // policy for a run whose pod died; default: abandon
	Disconnect Disconnect `json:"disconnect,omitempty"` // policy for a run whose pod cannot reach the store; default: continue
	Claim      Claim      `json:"claim,omitempty"`      // how early a trigger may be claimed; default: auto
	Retry      Retry      `json:"retry,omitzero"`       // policy for attempts that fail or time out; default: no retries

	Timeout  time.Duration `json:"timeout,omitempty"`  // time limit for each attempt; 0 means no limit
	Jitter   time.Duration `json:"jitter,omitempty"`   // maximum start delay, capped at the next fire time; the delay varies by fire time but is the same on every pod
	Priority int           `json:"priority,omitempty"` // -100 to 100; higher priorities start first among a pod's jobs that are due at once, and among all waiting tasks of a queue

	// Group is the name of a concurrency group. The jobs in a group share a cluster-wide limit on
	// concurrent runs, for example to protect a database. GroupLimit sets that limit (default 1,
	// maximum 200).
	//
	// When the group is at its limit, new runs wait. Waiting runs start in order of their due
	// times.
	Group      string `json:"group,omitempty"`
	GroupLimit int    `json:"group_limit,omitempty"`

	// GroupRate is a cluster-wide rate limit for the group. It limits how many attempts start in
	// any time window, including retries. Runs over the limit wait. If GroupRate is set, the
	// default of GroupLimit is 200.
	//
	// The rates of the group's recent runs apply to all of its jobs and tasks, including
	// those without GroupRate.
	GroupRate Rate `json:"group_rate,omitzero"`

	// OnSuccess, OnFailure and OnEnd list the downstream jobs to trigger when a run of this job
	// ends. Each list can name up to 8 jobs. The run's result determines which lists apply:
	//   - OnSuccess applies if the run succeeded.
	//   - OnFailure applies if the run failed, timed out or was lost. It applies only when no retry
	//     will follow.
	//   - OnEnd applies to every result.
	//
	// Each run of this job triggers a downstream job only once. If the downstream job is paused,
	// the triggered run is recorded as skipped.
	OnSuccess []string `json:"on_success,omitempty"`
	OnFailure []string `json:"on_failure,omitempty"`
	OnEnd     []string `json:"on_end,omitempty"`

	// Requires lists up to 16 upstream jobs that must all succeed before this job runs. The job then
	// runs once, instead of once for each of them. Each upstream job must name this job in its
	// OnSuccess or OnEnd list, and this job's schedule must be [Manual].
	//
	// Each success counts once, and [Scheduler.RunNow] discards the successes so far, except for
	// backfilled successes in a join with a time window. [JobStatus.Join] shows which jobs are missing.
	//
	// RequiresWithin is the maximum time between the upstream runs, and 0 means no limit. It applies
	// to the times that the runs were for: [Run.Nominal] if that is set, and otherwise the fire time.
	// The runs may end in any order. A success is recorded as a skipped run once another required job
	// has moved past that time without a success, but a backfill of that job can still use it.
	Requires       []string      `json:"requires,omitempty"`
	RequiresWithin time.Duration `json:"requires_within,omitempty"`

	// EveryPod selects a set of pods that all run the job at each fire time. The possible values
	// are:
	//   - An empty string means that only one pod runs the job.
	//   - "all" selects every pod that has the job's handler and serves the job's queue.
	//   - A label list, such as "disk=ssd, zone=a", is like "all" but selects only the pods whose
	//     [Options.Labels] match.
	//
	// A job can select at most 500 pods. At most 64 of those pods run the job at the same time.
	//
	// Each selected pod gets its own run and outcome. The runs share one scheduled time
	// ([Run.Nominal]), but their recorded fire times differ by microseconds. A failed attempt is
	// retried on the same pod.
	//
	// If a new run becomes due while a pod is still running the job, the result depends on the kind
	// of run. The pod skips a recurring run. A manual, downstream or one-off run waits until the
	// pod has finished the earlier run.
	EveryPod string `json:"every_pod,omitempty"`

	// DaysOff lists the names of up to 8 calendars (see [Scheduler.PutCalendar]). The job does not
	// fire on the dates in those calendars. The dates are interpreted in the schedule's time zone,
	// or in UTC if the schedule has no zone.
	//
	// Setting DaysOff does not modify the Schedule field of your Job value, so fire times that you
	// compute from that field still include the excluded dates. To get a Schedule that skips those
	// dates, call [Scheduler.Resolve] or read the job back from the store.
	DaysOff []string `json:"days_off,omitempty"`

	NotBefore time.Time `json:"not_before,omitzero"` // earliest allowed fire time; zero means no limit
	NotAfter  time.Time `json:"not_after,omitzero"`  // latest allowed fire time; zero means no limit
	MaxRuns   int       `json:"max_runs,omitempty"`  // the job finishes after this many scheduled triggers are claimed or queued; 0 means no limit

	// Revision is the version number of the job's definition. [Scheduler.Put] ignores a definition
	// whose revision is lower than the stored revision. This check prevents an old build of your
	// program from overwriting a newer definition during a deployment.
	//
	// If Revision is 0, Put always applies the definition and keeps the stored revision number.
	// [Scheduler.Sync] treats every revision as 0.
	Revision uint64 `json:"revision,omitempty"`

	// Keep is the number of outcomes to retain in the job's history. The maximum is 200, and -1
	// disables the history. Keep does not affect the job's [Counts]. The default depends on the
	// job:
	//   - 200 if [Job.EveryPod] is set.
	//   - 5 if the job fires more often than once a minute.
	//   - 20 otherwise.
	Keep int `json:"keep,omitempty"`

	// Retention is how long a one-off job stays in the store after it has finished. The minimum is
	// one minute, and the default is one week. A job that failed stays for at least a week, so that
	// it can be inspected and retried.
	//
	// A job with any other schedule never expires. Its Retention applies to the runs that
	// [Scheduler.RunWith] creates from it.
	Retention time.Duration `json:"retention,omitempty"`

	Queue  string            `json:"queue,omitempty"`  // only pods with this queue in [Options.Queues] run the job; empty means "default"
	Labels map[string]string `json:"labels,omitempty"` // up to 32 labels, for filtering and multi-tenancy

	// Description explains the job in up to 2,000 bytes of plain text, and Runbook is an http or https URL
	// with instructions. The job's dashboard page and its alerts show both.
	Description string `json:"description,omitempty"`
	Runbook     string `json:"runbook,omitempty"`

	// Params declares up to 16 parameters, which anyone who may run the job can set for one run (see
	// [Scheduler.RunWithParams]). Other runs use the defaults. The handler receives the values in
	// [Run.Params].
	Params []Param `json:"params,omitempty"`

	// These fields are valid only for a task. See [Task.Ordered], [Task.Discard] and [Task.Deadline].
	Ordered  bool      `json:"ordered,omitempty"`
	Discard  bool      `json:"discard,omitempty"`
	Deadline time.Time `json:"deadline,omitzero"`
}

// DefaultQueue is the queue used when [Job.Queue] or [Options.Queues] is empty.
const DefaultQueue = jobdef.DefaultQueue // "default"

// AllPods is the value of [Job.EveryPod] that selects pods regardless of their labels.
const AllPods = jobdef.AllPods // "all"

// Validate checks the job's definition. It returns one [*FieldError] for each problem, combined
// with [errors.Join]. [Scheduler.Put], [Scheduler.Create] and [Scheduler.Edit] validate jobs
// automatically.
func (j Job) Validate() error { return j.internal().Validate() }

// IsTask reports whether the job was created by [Scheduler.Enqueue] or [Scheduler.RunWith].
func (j *Job) IsTask() bool { return (&jobdef.Job{ID: j.ID, Labels: j.Labels}).IsTask() }

// FireTimes returns an iterator over the job's scheduled fire times after t, in order. It respects
// the NotBefore and NotAfter fields. It ignores the MaxRuns and Jitter fields, and whether the job
// is paused. Each "H" in a cron expression stands for a value derived from a hash of the job's ID.
// A job with an invalid schedule or an [AfterCompletion] schedule has no fire times.
//
// The sequence can continue until the year 9999, so the caller should end the loop early.
func (j Job) FireTimes(t time.Time) iter.Seq[time.Time] { return j.internal().FireTimes(t) }

// Due returns the earliest time at which the job may run for the given fire time. The result is the
// fire time plus a deterministic delay of at most [Job.Jitter].
func (j Job) Due(fire time.Time) time.Time {
	return jobdef.NewSpec(*j.internal(), 0).DueAt(clock.FromTime(fire)).Time()
}

// MisfireAfter returns how late the run for the given fire time can be before it counts as a
// misfire. If the job sets [Misfire.After], the result is that value. Otherwise, the result depends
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
func (j *Job) UnmarshalJSON(b []byte) error {
	var decoded jobdef.Job
	if err := decoded.UnmarshalJSON(b); err != nil {
		return err
	}
	*j = publicJob(&decoded)
	return nil
}

func (j *Job) internal() *jobdef.Job {
	return &jobdef.Job{
		ID:             j.ID,
		Handler:        j.Handler,
		Payload:        j.Payload.inner,
		Schedule:       j.Schedule.inner,
		Overlap:        jobdef.Overlap(j.Overlap),
		Misfire:        j.Misfire.internal(),
		Recover:        jobdef.Recover(j.Recover),
		Disconnect:     jobdef.Disconnect(j.Disconnect),
		Claim:          jobdef.Claim(j.Claim),
		Retry:          jobdef.Retry(j.Retry),
		Timeout:        j.Timeout,
		Jitter:         j.Jitter,
		Priority:       j.Priority,
		Group:          j.Group,
		GroupLimit:     j.GroupLimit,
		GroupRate:      jobdef.Rate(j.GroupRate),
		OnSuccess:      j.OnSuccess,
		OnFailure:      j.OnFailure,
		OnEnd:          j.OnEnd,
		Requires:       j.Requires,
		RequiresWithin: j.RequiresWithin,
		EveryPod:       j.EveryPod,
		DaysOff:        j.DaysOff,
		NotBefore:      j.NotBefore,
		NotAfter:       j.NotAfter,
		MaxRuns:        j.MaxRuns,
		Revision:       j.Revision,
		Keep:           j.Keep,
		Retention:      j.Retention,
		Queue:          j.Queue,
		Labels:         j.Labels,
		Description:    j.Description,
		Runbook:        j.Runbook,
		Params:         convertAll(j.Params, func(p Param) jobdef.Param { return jobdef.Param(p) }),
		Ordered:        j.Ordered,
		Discard:        j.Discard,
		Deadline:       j.Deadline,
	}
}

func publicJob(j *jobdef.Job) Job {
	return Job{
		ID:             j.ID,
		Handler:        j.Handler,
		Payload:        Payload{j.Payload},
		Schedule:       Schedule{j.Schedule},
		Overlap:        Overlap(j.Overlap),
		Misfire:        publicMisfire(j.Misfire),
		Recover:        Recover(j.Recover),
		Disconnect:     Disconnect(j.Disconnect),
		Claim:          Claim(j.Claim),
		Retry:          Retry(j.Retry),
		Timeout:        j.Timeout,
		Jitter:         j.Jitter,
		Priority:       j.Priority,
		Group:          j.Group,
		GroupLimit:     j.GroupLimit,
		GroupRate:      Rate(j.GroupRate),
		OnSuccess:      j.OnSuccess,
		OnFailure:      j.OnFailure,
		OnEnd:          j.OnEnd,
		Requires:       j.Requires,
		RequiresWithin: j.RequiresWithin,
		EveryPod:       j.EveryPod,
		DaysOff:        j.DaysOff,
		NotBefore:      j.NotBefore,
		NotAfter:       j.NotAfter,
		MaxRuns:        j.MaxRuns,
		Revision:       j.Revision,
		Keep:           j.Keep,
		Retention:      j.Retention,
		Queue:          j.Queue,
		Labels:         j.Labels,
		Description:    j.Description,
		Runbook:        j.Runbook,
		Params:         convertAll(j.Params, publicParam),
		Ordered:        j.Ordered,
		Discard:        j.Discard,
		Deadline:       j.Deadline,
	}
}
