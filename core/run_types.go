package core

import "github.com/belfry-io/belfry/core/jobtype"

// A Trigger identifies one fire time of a job, in the fields Job and Fire. Each trigger is claimed only
// once. See [jobtype.Trigger].
type Trigger = jobtype.Trigger

// Cause is the reason why a trigger was created. See [jobtype.Cause].
type Cause = jobtype.Cause

// Trigger causes.
const (
	CauseSchedule = jobtype.CauseSchedule
	CauseMisfire  = jobtype.CauseMisfire
	CauseManual   = jobtype.CauseManual
	CauseBackfill = jobtype.CauseBackfill
)

// An Outcome records how a run ended or why a fire time was skipped. Its fields include the [Trigger],
// Kind, Attempt, Started, Ended, Error and Output. See [jobtype.Outcome].
type Outcome = jobtype.Outcome

// OutcomeKind classifies an [Outcome]. See [jobtype.OutcomeKind].
type OutcomeKind = jobtype.OutcomeKind

// Outcome kinds.
const (
	Succeeded      = jobtype.Succeeded
	Failed         = jobtype.Failed
	TimedOut       = jobtype.TimedOut
	Cancelled      = jobtype.Cancelled
	Lost           = jobtype.Lost
	SkippedMisfire = jobtype.SkippedMisfire
	SkippedOverlap = jobtype.SkippedOverlap
)

// Counts holds the number of a job's fire times for each kind of outcome. See [jobtype.Counts].
type Counts = jobtype.Counts

// A Paused value records why a job is paused, and until when. See [jobtype.Paused].
type Paused = jobtype.Paused

// Progress is the part of a job's state that an export includes. See [jobtype.Progress].
type Progress = jobtype.Progress

// An Attempt describes one unsuccessful execution of a run. See [jobtype.Attempt].
type Attempt = jobtype.Attempt

// Output is the recent output of a run that is in progress. See [jobtype.Output].
type Output = jobtype.Output

// An Event describes something that a [Scheduler] did or observed. Its fields include the Kind, the
// [Trigger], the [Outcome] and the handler's Err. See [jobtype.Event].
type Event = jobtype.Event

// EventKind identifies the type of an [Event]. See [jobtype.EventKind].
type EventKind = jobtype.EventKind

// Event kinds.
const (
	EventClaimed    = jobtype.EventClaimed
	EventStarted    = jobtype.EventStarted
	EventRetry      = jobtype.EventRetry
	EventEnded      = jobtype.EventEnded
	EventSkipped    = jobtype.EventSkipped
	EventConflict   = jobtype.EventConflict
	EventRefused    = jobtype.EventRefused
	EventSession    = jobtype.EventSession
	EventPod        = jobtype.EventPod
	EventClock      = jobtype.EventClock
	EventStore      = jobtype.EventStore
	EventUnserved   = jobtype.EventUnserved
	EventUnreadable = jobtype.EventUnreadable
	EventSpace      = jobtype.EventSpace
	EventRepeated   = jobtype.EventRepeated
	EventStuck      = jobtype.EventStuck
	EventSuspect    = jobtype.EventSuspect
	EventDropped    = jobtype.EventDropped
)
