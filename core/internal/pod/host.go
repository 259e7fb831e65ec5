package pod

import (
	"context"
	"log/slog"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/outbox"
	"github.com/belfry-io/belfry/core/internal/report"
)

// A Host connects a pod to the program that runs it. Any of the pod's goroutines may call its
// methods.
type Host interface {
	report.Listener

	// Request changes a job through the same code path as a client. The reply is valid even if
	// there is an error.
	Request(ctx context.Context, request outbox.Request) (outbox.Reply, error)

	// Describe adds the host's part to a heartbeat.
	Describe(info *fleet.Info)

	// Declines reports whether the pod must leave a job to other pods. It must not block.
	Declines(spec *jobdef.Spec) bool

	// Changed receives the key of each change notification. It must not block.
	Changed(key string)

	// MoveFinished releases the jobs that still wait for a finished move. The pod calls it at every
	// poll, so a failure needs no report.
	MoveFinished(ctx context.Context, id clock.Micros)

	// Duties returns the host's background work, which the pod runs until it has drained.
	Duties() []duty.Duty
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
