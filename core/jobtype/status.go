package jobtype

import "time"

// Counts records how many of a job's fire times are pending and how many ended with each kind of
// outcome. Counting starts when the job is created. The Fires field is the total, and always equals
// the sum of the other fields.
type Counts struct {
	Fires          uint64 `json:"fires"`
	Pending        uint64 `json:"pending"` // running, queued, or waiting for a retry
	Succeeded      uint64 `json:"succeeded"`
	Failed         uint64 `json:"failed"`
	TimedOut       uint64 `json:"timed_out"`
	Cancelled      uint64 `json:"cancelled"`
	Lost           uint64 `json:"lost"`
	SkippedMisfire uint64 `json:"skipped_misfire"`
	SkippedOverlap uint64 `json:"skipped_overlap"`
}

// Balanced reports whether Fires equals the sum of the other counts, which means that every fire
// time is accounted for.
func (c Counts) Balanced() bool {
	outcomes := c.Succeeded + c.Failed + c.TimedOut + c.Cancelled + c.Lost + c.SkippedMisfire + c.SkippedOverlap
	return c.Fires == c.Pending+outcomes
}

// An Act is an entry in a job's audit log. The entry records an operation on the job and the name
// of the user or program that performed the operation. Use core.WithActor to set that name.
type Act struct {
	Time time.Time `json:"time"`
	By   string    `json:"by"`
	Did  string    `json:"did"`           // one of: created, edited, paused, resumed, skipped, skip undone, deleted, run, run cancelled, backfilled, backfills ended
	Fire time.Time `json:"fire,omitzero"` // fire time of the started or cancelled run, or the last skipped fire time
}

// A Source identifies the file that a job was loaded from (see core.PutOptions.Source). Storing the
// job again without a source, as core.Scheduler.Put does, clears the job's Source. Editing the job
// with core.Scheduler.Edit keeps the Source.
type Source struct {
	Name string    `json:"name"`
	Left time.Time `json:"left,omitzero"` // when the job was found to be missing from the file; the job keeps running

	// Origin records where belfry job import last read the file. Its format is not stable.
	Origin string `json:"origin,omitempty"`
}

// A DownstreamBacklog describes the triggers that a job has yet to deliver to its downstream jobs.
// A trigger counts as delivered once the downstream job has queued it. The usual cause of a backlog
// is that a downstream job's queue is full.
type DownstreamBacklog struct {
	Runs     map[string]int `json:"runs"`              // number of waiting runs, by downstream job ID
	Since    time.Time      `json:"since"`             // when the oldest waiting run was triggered
	Blocking bool           `json:"blocking,omitzero"` // the upstream job starts no runs until the backlog shrinks
}

// A PodFailure records that a job has failed on at least one of its pods (see [Job.EveryPod]). The
// failure is cleared when a later trigger of the job finishes on all pods without failing.
type PodFailure struct {
	Latest Outcome   `json:"latest"` // the latest failed run, without its output
	Since  time.Time `json:"since"`  // the fire time of the first failed trigger
	Times  int       `json:"times"`  // consecutive triggers that failed on some pod
}

// A FailureStreak describes the runs of a job's [RegularWork] that have failed, timed out or been lost
// since its last success. For a job with [Job.EveryPod], it counts the triggers that failed on some pod.
type FailureStreak struct {
	Times int       `json:"times"`
	Since time.Time `json:"since,omitzero"` // the fire time of the first failure

	// AtLeast is true if the streak may be longer and may have begun before Since. This happens if
	// the job's state was stored without a streak, and the first failure has left the history.
	AtLeast bool `json:"at_least,omitzero"`
}

// A Fill describes the remaining fire times of a backfill that is in progress.
type Fill struct {
	Next  time.Time `json:"next"`  // next fire time to backfill
	To    time.Time `json:"to"`    // end of the range, exclusive
	Count int       `json:"count"` // number of fire times that have no trigger yet

	// FullJoin is set while the backfill waits, because that job downstream has no room for more
	// successes. WaitsFor is then the job in its [Job.Requires] that has to catch up.
	FullJoin string `json:"full_join,omitempty"`
	WaitsFor string `json:"waits_for,omitempty"`
}

// A Paused value records why a job is paused, when the pause began and when it ends.
type Paused struct {
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until,omitzero"` // end of the pause; zero means until Resume is called
}

// A JoinStatus describes a job's wait for the upstream jobs in [Job.Requires]. Succeeded and Missing
// describe the newest round, which is the successes within [Job.RequiresWithin] of the newest one.
type JoinStatus struct {
	Succeeded []UpstreamSuccess `json:"succeeded,omitempty"` // the latest unused success of each job, earliest Nominal first
	Missing   []string          `json:"missing,omitempty"`   // the jobs without one, in the order of Job.Requires

	// Earlier counts the waiting successes of earlier rounds, which a slow upstream job can still complete.
	Earlier int `json:"earlier,omitempty"`
}

// An UpstreamSuccess is a success of a required job that no run has used yet. If the success was
// skipped, or has had 64 later ones, Received is zero and Fire equals Nominal.
type UpstreamSuccess struct {
	Trigger

	Nominal  time.Time `json:"nominal"`  // the time that the run was for, to which [Job.RequiresWithin] applies
	Received time.Time `json:"received"` // when the waiting job learned of the success
}
