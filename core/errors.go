package core

import (
	"errors"
	"fmt"
)

// Sentinel errors. They are returned wrapped with the operation and the ID involved, so test for
// them with [errors.Is].
var (
	// ErrNotFound indicates that the job, lock, run or session does not exist.
	ErrNotFound = errors.New("not found")

	// ErrExists indicates that a job cannot be created because its ID is already in use.
	ErrExists = errors.New("already exists")

	// ErrInvalid indicates an invalid argument. A [*FieldError] in the error chain names the field
	// and explains how to fix it.
	ErrInvalid = errors.New("invalid")

	// ErrConflict indicates that a compare-and-set failed because the stored version was not the
	// expected version. Nothing was changed.
	ErrConflict = errors.New("version conflict")

	// ErrUncertain indicates that the response to a write was lost. The store may have applied the
	// write already, or may apply it later. The only way to get a definite result is to send the
	// same write again.
	ErrUncertain = errors.New("the write may or may not have been applied")

	// ErrMoved indicates that a write was rejected because the store switched servers, for example
	// in a failover. The caller prepared the write from data that it read on the old server. The
	// new server may not have that data, so it cannot accept the write (see [Op.Server]).
	ErrMoved = errors.New("the store switched servers")

	// ErrFenced indicates that a write was rejected because its fencing token has been superseded.
	ErrFenced = errors.New("the fencing token has been superseded")

	// ErrLocked indicates that another session holds the lock.
	ErrLocked = errors.New("locked")

	// ErrSessionLost indicates that the pod's session has ended or may have expired.
	// [context.Cause] returns ErrSessionLost in these cases:
	//   - A lock's context was cancelled because the session was lost.
	//   - A handler's context was cancelled because the session was lost and the job uses
	//     [DisconnectStop].
	//   - A handler's context was cancelled because another pod took over the run.
	ErrSessionLost = errors.New("session lost")

	// ErrTimeout is the [context.Cause] of a handler's context after [Job.Timeout] has elapsed.
	ErrTimeout = errors.New("run timed out")

	// ErrCancelled is the [context.Cause] of a handler's context after the run was cancelled by
	// [Scheduler.Cancel] or [OverlapReplace].
	ErrCancelled = errors.New("run cancelled")

	// ErrDrained indicates that a pod cancelled a run at shutdown because the run did not finish
	// within the time limit set by [Options.Drain]. The error is reported in two places:
	//   - [context.Cause] returns it for the context of each cancelled handler.
	//   - [Scheduler.Run] returns it if the pod cancelled any run for this reason.
	ErrDrained = errors.New("drain limit reached")

	// ErrInterrupted indicates that something other than the scheduler stopped a handler's work.
	// For example, a service manager may terminate the handler's child process while it shuts down
	// the pod.
	//
	// If a handler returns an error that matches ErrInterrupted, the run does not count as failed.
	// Instead, the scheduler applies the [Job.Recover] policy, as if the pod had died.
	ErrInterrupted = errors.New("interrupted")

	// ErrEpoch indicates that the store has been emptied, restored or rolled back since this pod
	// last used it. Pods stop claiming runs until an operator accepts the store's current data. To
	// accept the data, run "belfry adopt" or use the [Adopter] interface.
	ErrEpoch = errors.New("store epoch changed")

	// ErrFormat indicates that a record was written by a newer version of belfry.
	ErrFormat = errors.New("the data was written by a newer belfry version")

	// ErrRefused indicates that the store is reachable but cannot be used as configured. Typical
	// causes are a wrong password, a missing permission, or a server setting that risks data loss.
	// Retrying does not help. The full error message explains how to fix the problem.
	ErrRefused = errors.New("refused")

	// ErrFull indicates that the store is out of space and rejects writes that need more space.
	// Other operations still work. A pod that receives this error stores less handler output.
	ErrFull = errors.New("store full")

	// ErrForbidden indicates that the [Access] of the context does not allow the operation.
	ErrForbidden = errors.New("access denied")

	// ErrMigrated indicates that the jobs are moving or have moved to another store. Repeat the
	// operation on that store.
	ErrMigrated = errors.New("the jobs have moved to another backend")

	// ErrMigrating indicates that the operation must wait for an unfinished migration or restore.
	ErrMigrating = errors.New("the backend is waiting for a migration or restore")

	// ErrClosed is returned by every method of a store after Close.
	ErrClosed = errors.New("store closed")
)

// A FieldError describes an invalid field and how to fix it. It wraps [ErrInvalid].
type FieldError struct {
	Field   string // field name as written in job files, such as "schedule" or "retry.max"
	Problem string // the problem, including the invalid value: `cron field 2: "25" is not in the range 0-23`
	Remedy  string // how to fix the problem; may be empty
}

// Error returns a message in the format "field: problem; remedy".
func (e *FieldError) Error() string {
	if e.Remedy == "" {
		return fmt.Sprintf("%s: %s", e.Field, e.Problem)
	}
	return fmt.Sprintf("%s: %s; %s", e.Field, e.Problem, e.Remedy)
}

// Unwrap returns [ErrInvalid].
func (*FieldError) Unwrap() error { return ErrInvalid }
