package core

import (
	"context"
	"io"
	"time"
)

// A podHost connects a pod to the program that runs it. Any of the pod's goroutines may call its methods.
type podHost interface {
	// Emit delivers an event. It must not block.
	Emit(event Event)

	// Wants reports whether events of a kind have a listener, so that the pod need not build frequent
	// events that would be discarded.
	Wants(kind EventKind) bool

	// Request changes a job through the same code path as a client. The reply is valid even if there
	// is an error.
	Request(ctx context.Context, request jobRequest) (jobReply, error)

	// Describe adds the host's part to a heartbeat.
	Describe(info *podInfo)

	// Changed receives the key of each change notification. It must not block.
	Changed(key string)

	// MoveFinished releases the jobs that still wait for a finished move. The pod calls it at every
	// poll, so a failure needs no report.
	MoveFinished(ctx context.Context, id micros)

	// Duties returns the host's background work, which the pod runs until it has drained.
	Duties() []duty
}

// A jobRequest applies one event to a job that the pod need not hold.
type jobRequest struct {
	verb   string // describes the request in error messages
	job    string
	server string // the store server that must apply the request; empty means any
	event  event
}

// A jobReply describes the job as the last attempt of a request found it and left it.
type jobReply struct {
	spec          *spec // nil if the job does not exist or was not read
	before, after state
}

// A podHandler performs one attempt of a run, and returns nil if it succeeded. It must not panic.
type podHandler func(context.Context, claimedRun) *failure

// A claimedRun is the input of a handler. The handler must not modify it.
type claimedRun struct {
	spec        *spec
	run         *run
	session     string
	lastSuccess micros
	checkpoint  *checkpoint
	output      io.Writer
}

// A failure holds what the engine needs from a handler's error.
type failure struct {
	text        string
	permanent   bool
	interrupted bool
	snooze      bool
	after       time.Duration
}
