package core

import (
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/storetype"
)

// Sentinel errors. They are returned wrapped with the operation and the ID involved, so test for
// them with [errors.Is].
var (
	// ErrNotFound indicates that the job, lock, run or session does not exist.
	ErrNotFound = errs.ErrNotFound

	// ErrExists indicates that a job cannot be created because its ID is already in use.
	ErrExists = errs.ErrExists

	// ErrInvalid indicates an invalid argument. A [*FieldError] in the error chain names the field
	// and explains how to fix it.
	ErrInvalid = errs.ErrInvalid

	// ErrConflict indicates that a compare-and-set failed because the stored version was not the
	// expected version. Nothing was changed.
	ErrConflict = errs.ErrConflict

	// ErrUncertain indicates that the response to a write was lost. The store may have applied the
	// write already, or may apply it later. The only way to get a definite result is to send the
	// same write again.
	ErrUncertain = errs.ErrUncertain

	// ErrMoved indicates that a write was rejected because the store switched servers, for example
	// in a failover. The caller prepared the write from data that it read on the old server. The
	// new server may not have that data, so it cannot accept the write (see [storetype.Op.Server]).
	ErrMoved = errs.ErrMoved

	// ErrFenced indicates that a write was rejected because its fencing token has been superseded.
	ErrFenced = errs.ErrFenced

	// ErrLocked indicates that another session holds the lock.
	ErrLocked = errs.ErrLocked

	// ErrSessionLost indicates that the pod's session has ended or may have expired.
	// [context.Cause] returns ErrSessionLost in these cases:
	//   - A lock's context was cancelled because the session was lost.
	//   - A handler's context was cancelled because the session was lost and the job uses
	//     [DisconnectStop].
	//   - A handler's context was cancelled because another pod took over the run.
	ErrSessionLost = errs.ErrSessionLost

	// ErrTimeout is the [context.Cause] of a handler's context after [jobtype.Job.Timeout] has elapsed or
	// [Task.Deadline] has passed. It matches [context.DeadlineExceeded], but the reverse is not true,
	// so test for ErrTimeout first to distinguish a run's timeout from any other.
	ErrTimeout = errs.ErrTimeout

	// ErrCancelled is the [context.Cause] of a handler's context after the run was cancelled by
	// [Scheduler.Cancel] or [OverlapReplace].
	ErrCancelled = errs.ErrCancelled

	// ErrDrained indicates that a pod cancelled a run at shutdown because the run did not finish
	// within the time limit set by [Options.Drain]. The error is reported in two places:
	//   - [context.Cause] returns it for the context of each cancelled handler.
	//   - [Scheduler.Run] returns it if the pod cancelled any run for this reason.
	ErrDrained = errs.ErrDrained

	// ErrInterrupted indicates that something other than the scheduler stopped a handler's work.
	// For example, a service manager may terminate the handler's child process while it shuts down
	// the pod.
	//
	// If a handler returns an error that matches ErrInterrupted, the run does not count as failed.
	// Instead, the scheduler applies the [jobtype.Job.Recover] policy, as if the pod had died.
	ErrInterrupted = errs.ErrInterrupted

	// ErrEpoch indicates that the store has been emptied, restored or rolled back since this pod
	// last used it. Pods stop claiming runs until an operator accepts the store's current data. To
	// accept the data, run "belfry adopt" or use the [Adopter] interface.
	ErrEpoch = errs.ErrEpoch

	// ErrFormat indicates that a record was written by a newer version of belfry.
	ErrFormat = errs.ErrFormat

	// ErrRefused indicates that the store is reachable but cannot be used as configured. Typical
	// causes are a wrong password, a missing permission, or a server setting that risks data loss.
	// Retrying does not help. The full error message explains how to fix the problem.
	ErrRefused = errs.ErrRefused

	// ErrFull indicates that the store is out of space and rejects writes that need more space.
	// Other operations still work. A pod that receives this error stores less handler output.
	ErrFull = errs.ErrFull

	// ErrNoQuorum indicates that a replicated store has waited longer than an election for a majority
	// of its members. A write may still have been applied if the error also matches [ErrUncertain].
	ErrNoQuorum = errs.ErrNoQuorum

	// ErrForbidden indicates that the admin.Access of the context does not allow the operation.
	ErrForbidden = errs.ErrForbidden

	// ErrMigrated indicates that the jobs are moving or have moved to another store. Repeat the
	// operation on that store.
	ErrMigrated = errs.ErrMigrated

	// ErrMigrating indicates that the operation must wait for an unfinished migration or restore.
	ErrMigrating = errs.ErrMigrating

	// ErrClosed is returned by every method of a store after Close.
	ErrClosed = errs.ErrClosed
)

// A FieldError describes an invalid field and how to fix it, in the strings Field, Problem and
// Remedy. It wraps [ErrInvalid]. See [storetype.FieldError].
type FieldError = storetype.FieldError
