package jobtype

import "time"

// Job declares the fields of core.Job. Only ID and Schedule are required. Any other field uses its
// default if left at zero.
//
// The JSON names and the order of the fields are part of the stored format.
type Job struct {
	// ID uniquely identifies the job. It is at most 200 bytes long and may contain Unicode letters
	// and digits, interior spaces, and the characters ". _ / : @ + - | = # $ % & ! ? * ' ( )". The
	// character "~" is reserved for tasks (see core.TaskID).
	ID string `json:"id"`

	// Handler is the name of the handler to run, and defaults to ID. Only pods that have registered
	// this handler claim the job.
	Handler string `json:"handler,omitempty"`

	// Payload is passed to the handler and is limited to 256 KiB. Create it with core.JSON, core.Bytes or
	// core.Kind.Job.
	Payload Payload `json:"payload,omitzero"`

	// Schedule determines the fire times. Create it with core.Every, core.Cron, core.At, core.Union,
	// core.AfterCompletion or core.Manual.
	Schedule Schedule `json:"schedule"`

	Overlap    Overlap    `json:"overlap,omitempty"`    // policy for a fire time that is due while an earlier run is active; default: skip
	Misfire    Misfire    `json:"misfire,omitzero"`     // policy for fire times that were not claimed in time; default: run the latest
	Recover    Recover    `json:"recover,omitempty"`    // policy for a run whose pod died; default: abandon
	Disconnect Disconnect `json:"disconnect,omitempty"` // policy for a run whose pod cannot reach the store; default: continue
	Claim      Claim      `json:"claim,omitempty"`      // how early a trigger may be claimed; default: auto
	Retry      Retry      `json:"retry,omitzero"`       // policy for attempts that fail or time out; default: no retries

	Priority int `json:"priority,omitempty"` // -100 to 100; higher priorities start first among a pod's jobs that are due at once, and among all waiting tasks of a queue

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
	// OnSuccess or OnEnd list, and this job's schedule must be core.Manual.
	//
	// Each success counts once, and core.Scheduler.RunNow discards the successes so far, except for
	// backfilled successes in a join with a time window. core.JobStatus.Join shows which jobs are missing.
	Requires []string `json:"requires,omitempty"`

	// EveryPod selects a set of pods that all run the job at each fire time. The possible values
	// are:
	//   - An empty string means that only one pod runs the job.
	//   - "all" selects every pod that has the job's handler and serves the job's queue.
	//   - A label list, such as "disk=ssd, zone=a", is like "all" but selects only the pods whose
	//     core.Options.Labels match.
	//
	// A job can select at most 500 pods. At most 64 of those pods run the job at the same time.
	//
	// Each selected pod gets its own run and outcome. The runs share one scheduled time
	// (core.Run.Nominal), but their recorded fire times differ by microseconds. A failed attempt is
	// retried on the same pod.
	//
	// If a new run becomes due while a pod is still running the job, the result depends on the kind
	// of run. The pod skips a recurring run. A manual, downstream or one-off run waits until the
	// pod has finished the earlier run.
	EveryPod string `json:"every_pod,omitempty"`

	// DaysOff lists the names of up to 8 calendars (see core.Scheduler.PutCalendar). The job does not
	// fire on the dates in those calendars. The dates are interpreted in the schedule's time zone,
	// or in UTC if the schedule has no zone.
	//
	// Setting DaysOff does not modify the Schedule field of your Job value, so fire times that you
	// compute from that field still include the excluded dates. To get a Schedule that skips those
	// dates, call core.Scheduler.Resolve or read the job back from the store.
	DaysOff []string `json:"days_off,omitempty"`

	NotBefore time.Time `json:"not_before,omitzero"` // earliest allowed fire time; zero means no limit
	NotAfter  time.Time `json:"not_after,omitzero"`  // latest allowed fire time; zero means no limit
	MaxRuns   int       `json:"max_runs,omitempty"`  // the job finishes after this many scheduled triggers are claimed or queued; 0 means no limit

	// Revision is the version number of the job's definition. core.Scheduler.Put ignores a definition
	// whose revision is lower than the stored revision. This check prevents an old build of your
	// program from overwriting a newer definition during a deployment.
	//
	// If Revision is 0, Put always applies the definition and keeps the stored revision number.
	// core.Scheduler.Sync treats every revision as 0.
	Revision uint64 `json:"revision,omitempty"`

	// Keep is the number of outcomes to retain in the job's history. The maximum is 200, and -1
	// disables the history. Keep does not affect the job's [Counts]. The default depends on the
	// job:
	//   - 200 if [Job.EveryPod] is set.
	//   - 5 if the job fires more often than once a minute.
	//   - 20 otherwise.
	Keep int `json:"keep,omitempty"`

	Queue  string            `json:"queue,omitempty"`  // only pods with this queue in core.Options.Queues run the job; empty means "default"
	Labels map[string]string `json:"labels,omitempty"` // up to 32 labels, for filtering and multi-tenancy

	// Description explains the job in up to 2,000 bytes of plain text, and Runbook is an http or https URL
	// with instructions. The job's dashboard page and its alerts show both.
	Description string `json:"description,omitempty"`
	Runbook     string `json:"runbook,omitempty"`

	// Params declares up to 16 parameters, which anyone who may run the job can set for one run (see
	// core.Scheduler.RunWithParams). Other runs use the defaults. The handler receives the values in
	// core.Run.Params.
	Params []Param `json:"params,omitempty"`

	// These fields are valid only for a task. See core.Task.Ordered, core.Task.Discard and core.Task.Deadline.
	Ordered  bool      `json:"ordered,omitempty"`
	Discard  bool      `json:"discard,omitempty"`
	Deadline time.Time `json:"deadline,omitzero"`

	// Timeout is the time limit for each attempt, and 0 means no limit.
	Timeout time.Duration `json:"timeout,omitempty"`

	// Jitter is the maximum start delay, which is capped at the next fire time. The delay varies by
	// fire time, but is the same on every pod.
	Jitter time.Duration `json:"jitter,omitempty"`

	// Retention is how long a one-off job stays in the store after it has finished. The minimum is
	// one minute, and the default is one week. A job that failed stays for at least a week, so that
	// it can be inspected and retried.
	//
	// A job with any other schedule never expires. Its Retention applies to the runs that
	// core.Scheduler.RunWith creates from it.
	Retention time.Duration `json:"retention,omitempty"`

	// RequiresWithin is the maximum time between the upstream runs, and 0 means no limit. It applies
	// to the times that the runs were for: core.Run.Nominal if that is set, and otherwise the fire time.
	// The runs may end in any order. A success is recorded as a skipped run once another required job
	// has moved past that time without a success, but a backfill of that job can still use it.
	RequiresWithin time.Duration `json:"requires_within,omitempty"`
}
