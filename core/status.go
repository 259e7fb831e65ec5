package core

import (
	jsonv2 "encoding/json/v2"
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// LabelSuccessWithin is the label whose value is a duration, such as 25h, within which a job must
// succeed. Otherwise belfry reports a problem.
const LabelSuccessWithin = jobdef.LabelSuccessWithin

// JobStatus is a job's definition together with its runtime state.
type JobStatus struct {
	Job

	// Problem is an error message that explains why this process cannot use the stored job. For
	// example, the schedule may use a time zone that is unknown on this machine, or a newer version
	// of belfry may have written the job.
	//
	// If Problem is set, the Job field holds only the readable parts of the definition. The job can
	// be deleted or replaced as usual, and other pods may be able to run it.
	Problem string `json:"problem,omitempty"`

	Version  uint64         `json:"version"`           // version of the job's record in the store
	Next     time.Time      `json:"next,omitzero"`     // next fire time; zero if there is none, and during a run of an [AfterCompletion] schedule
	Paused   *Paused        `json:"paused,omitempty"`  // nil if the job is not paused
	Finished bool           `json:"finished,omitzero"` // the job has neither a fire time nor a run left; see also [JobStatus.Done]
	Ending   bool           `json:"ending,omitzero"`   // the job has no fire time left, but still has runs, as a running task does
	Pending  []RunStatus    `json:"pending,omitempty"` // active runs: running, queued or waiting for a retry
	Fills    []jobtype.Fill `json:"fills,omitempty"`   // backfills in progress, oldest first
	Recent   []Outcome      `json:"recent,omitempty"`  // latest outcomes, newest first, limited by Job.Keep
	Counts   Counts         `json:"counts"`

	// Behind counts the fire times that are overdue because the job has an active run. When that
	// run ends, [jobtype.Job.Overlap] determines whether the overdue fire times are run or skipped. The
	// Counts field does not include these fire times. For a cron schedule, Behind is capped at
	// 10,080.
	Behind int             `json:"behind,omitempty"`
	Source *jobtype.Source `json:"source,omitempty"` // the file from which [Scheduler.PutAll] loaded the job, if any

	// AwaitsMigration is true if the job starts no runs until a migration or a restore has
	// processed it.
	AwaitsMigration bool `json:"awaits_migration,omitzero"`

	Acts []jobtype.Act `json:"acts,omitempty"` // the latest eight audit entries, newest first

	// Downstream describes the triggers that this job has yet to deliver to its downstream jobs. A
	// trigger counts as delivered once the downstream job has queued it. The field is nil if all
	// triggers have been delivered.
	Downstream *jobtype.DownstreamBacklog `json:"downstream,omitempty"`

	// Join shows which of the jobs in [jobtype.Job.Requires] have succeeded for this job's next run.
	// It is nil if the job requires no upstream jobs.
	Join *jobtype.JoinStatus `json:"join,omitempty"`

	// PodFailure describes the job's latest failure while the job is failing. It is available even
	// if the failed run is too old to appear in the Recent field.
	//
	// For a job with [jobtype.Job.EveryPod], PodFailure is set while the job is failing on at least one
	// pod. For any other job, it is set only if the job's history is too short to show the failure
	// (see [jobtype.Job.Keep]).
	PodFailure *jobtype.PodFailure `json:"pod_failure,omitempty"`

	// FailureStreak counts the failures of the job's [jobtype.RegularWork], however few outcomes the job keeps.
	// A success for the same or a later time ends the streak. It is nil if there are no such failures.
	FailureStreak *jobtype.FailureStreak `json:"failure_streak,omitempty"`

	// IrregularFailures lists the failed backfills of past times and the failed runs with custom parameter
	// values, newest first. An entry stays until a run for the same time or with the same values succeeds,
	// or [Scheduler.Cancel] dismisses the list. Entries have no output, and only the job's latest such
	// failure has its error. The list has at most 32 entries. If the Count of the last is above 1, it
	// includes older failures, and only a dismissal removes it.
	IrregularFailures []Outcome `json:"irregular_failures,omitempty"`

	// LastSuccess is the time at which the job's [jobtype.RegularWork] last succeeded, or zero if it never has.
	// It is available even if that success is too old to appear in the Recent field. For a job with
	// [jobtype.Job.EveryPod], a success counts only if the job succeeded on all of its pods.
	//
	// LastSuccess is not recorded for a job that both keeps no history and fires more often than
	// once a minute.
	LastSuccess time.Time `json:"last_success,omitzero"`

	// SuccessTimer is the time from which [LabelSuccessWithin] counts: the latest of the job's last
	// success, its creation, the end of its last pause and [jobtype.Job.NotBefore]. It is zero for a job that
	// is paused or lacks the label.
	SuccessTimer time.Time `json:"-"`

	// Progress records which fire times have already run or been skipped. An exported job includes
	// this field, so that the job does not run at those fire times after it is imported.
	Progress Progress `json:"progress,omitzero"`

	// Checkpoint is the value that a handler last passed to [Run.SaveCheckpoint]. It shows the progress
	// of a running attempt, and stays after the run has ended.
	Checkpoint Payload `json:"checkpoint,omitzero"`

	// Deleted is true if the job has been deleted. Deleted jobs are returned only by
	// [Scheduler.Inspect] and by queries that set [JobQuery.Deleted].
	Deleted bool `json:"deleted,omitzero"`

	// Defined is the time at which the job's current definition took effect. Any run that started
	// before this time used an older definition.
	Defined time.Time `json:"-"`
}

// ScheduleEnded reports whether the job has no fire times left. That is already the case while a task
// runs or waits for a retry.
func (s *JobStatus) ScheduleEnded() bool { return s.Finished || s.Ending }

// Done reports whether the job has nothing left to run. A task is done once it has succeeded, failed
// for good or been cancelled.
func (s *JobStatus) Done() bool {
	noFireTimes := s.ScheduleEnded() || s.Deleted
	return noFireTimes && len(s.Pending) == 0 && len(s.Fills) == 0
}

// statusFields has the fields of a JobStatus.
type statusFields JobStatus

// A flatStatus is encoded field by field. Its own Job hides the one in statusFields, and its last fields
// hide the JSON methods of that Job, which would omit the status.
type flatStatus struct {
	jobtype.Job
	statusFields

	MarshalJSON, UnmarshalJSON struct{} `json:"-"`
}

// MarshalJSON encodes the job's fields and the status fields in a single JSON object.
func (s JobStatus) MarshalJSON() ([]byte, error) {
	return jsonv2.Marshal(&flatStatus{Job: s.internal().ForJSON(), statusFields: statusFields(s)}, format.DurationsAsText)
}

// UnmarshalJSON decodes the format written by MarshalJSON.
func (s *JobStatus) UnmarshalJSON(b []byte) error {
	var flat flatStatus
	if err := jsonv2.Unmarshal(b, &flat, format.DurationsAsText); err != nil {
		return err
	}
	*s = JobStatus(flat.statusFields)
	s.Job = Job(flat.Job)
	return nil
}

// RunStatus describes an active run.
type RunStatus struct {
	Run

	State  RunState  `json:"state"`
	At     time.Time `json:"at,omitzero"`     // earliest start time of a waiting run
	Cancel string    `json:"cancel,omitzero"` // reason for a requested cancellation

	// Work is what the run would count as if it ended now.
	Work jobtype.Work `json:"work,omitzero"`

	// Suspect is true if three pods have died while they ran the run. It then starts apart from other suspects.
	Suspect bool `json:"suspect,omitzero"`

	Attempts []jobtype.Attempt `json:"attempts,omitempty"` // up to ten most recent earlier attempts, oldest first
}

// RunState is the state of an active run.
type RunState uint8

// Run states.
const (
	RunQueued  RunState = iota // waiting for another run of the same job
	RunWaiting                 // waiting for a retry
	RunClaimed                 // claimed by a pod ahead of its fire time
	RunStarted                 // claimed by a pod, and its fire time has been reached
)

//nolint:gochecknoglobals // constant table
var runStateNames = []string{"queued", "waiting", "claimed", "started"}

// String returns the state's name.
func (r RunState) String() string { return format.EnumString("state", runStateNames, uint8(r)) }

// MarshalText returns the state's name.
func (r RunState) MarshalText() ([]byte, error) {
	return format.EnumText("state", runStateNames, uint8(r))
}

// UnmarshalText parses the name of a state.
func (r *RunState) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(r, "state", runStateNames, b)
}
