package errs

import (
	"context"
	"errors"
)

// Package core exports and documents these errors.
var (
	ErrNotFound    = errors.New("not found")
	ErrExists      = errors.New("already exists")
	ErrInvalid     = errors.New("invalid")
	ErrConflict    = errors.New("version conflict")
	ErrUncertain   = errors.New("the write may or may not have been applied")
	ErrMoved       = errors.New("the store switched servers")
	ErrFenced      = errors.New("the fencing token has been superseded")
	ErrLocked      = errors.New("locked")
	ErrSessionLost = errors.New("session lost")
	ErrTimeout     = error(timeoutError{})
	ErrCancelled   = errors.New("run cancelled")
	ErrDrained     = errors.New("drain limit reached")
	ErrInterrupted = errors.New("interrupted")
	ErrEpoch       = errors.New("store epoch changed")
	ErrFormat      = errors.New("the data was written by a newer belfry version")
	ErrRefused     = errors.New("refused")
	ErrFull        = errors.New("store full")
	ErrNoQuorum    = errors.New("no quorum")
	ErrForbidden   = errors.New("access denied")
	ErrMigrated    = errors.New("the jobs have moved to another backend")
	ErrMigrating   = errors.New("the backend is waiting for a migration or restore")
	ErrClosed      = errors.New("store closed")
)

// ErrDownstreamNotRun marks a core.EventStore that reports a problem with a downstream job, as
// opposed to a store failure.
var ErrDownstreamNotRun = errors.New("a downstream job was not triggered")

// timeoutError is the type of ErrTimeout. It matches the error by which Go programs recognize a timeout.
type timeoutError struct{}

func (timeoutError) Error() string { return "run timed out" }

func (timeoutError) Is(target error) bool { return target == context.DeadlineExceeded }
