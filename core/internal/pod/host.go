package pod

import (
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A Listener receives events.
type Listener interface {
	// Emit delivers an event. It must not block.
	Emit(event Event)

	// Wants reports whether events of a kind have a listener, so that the pod need not build
	// frequent events that would be discarded.
	Wants(kind EventKind) bool
}

// A Host connects a pod to the program that runs it. Any of the pod's goroutines may call its
// methods.
type Host interface {
	Listener

	// Request changes a job through the same code path as a client. The reply is valid even if
	// there is an error.
	Request(ctx context.Context, request Request) (Reply, error)

	// Describe adds the host's part to a heartbeat.
	Describe(info *fleet.Info)

	// Changed receives the key of each change notification. It must not block.
	Changed(key string)

	// MoveFinished releases the jobs that still wait for a finished move. The pod calls it at every
	// poll, so a failure needs no report.
	MoveFinished(ctx context.Context, id clock.Micros)

	// Duties returns the host's background work, which the pod runs until it has drained.
	Duties() []duty.Duty
}

// A Request applies one event to a job that the pod need not hold.
type Request struct {
	Verb   string // describes the request in error messages
	Job    string
	Server string // the store server that must apply the request; empty means any
	Event  step.Event
}

// A Reply describes the job as the last attempt of a request found it and left it.
type Reply struct {
	Spec          *jobdef.Spec // nil if the job does not exist or was not read
	Before, After step.State
}

// A Handler performs one attempt of a run, and returns nil if it succeeded. It must not panic.
type Handler func(context.Context, ClaimedRun) *Failure

// A ClaimedRun is the input of a handler. The handler must not modify it.
type ClaimedRun struct {
	Spec        *jobdef.Spec
	Run         *step.Run
	Session     string
	LastAttempt bool
	LastSuccess clock.Micros
	Checkpoint  *step.Checkpoint
	Output      io.Writer
}

// A Failure holds what the pod needs from a handler's error.
type Failure struct {
	Err         error // only passed on, because its methods are user code
	Text        string
	Permanent   bool
	Interrupted bool
	Snooze      bool
	After       time.Duration
}

// Options holds the fields of core.Options that a pod uses, with the defaults filled in.
type Options struct {
	Name        string
	Version     string
	Concurrency int
	Queues      []string
	SessionTTL  time.Duration
	Drain       time.Duration
	Labels      map[string]string
	Logger      *slog.Logger
	Adopt       bool

	ReservedWorkers int
	QueueWeights    map[string]int
	QueueLimits     map[string]int
}
