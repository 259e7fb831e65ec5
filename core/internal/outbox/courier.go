// Package outbox passes the runs that a job has triggered to its downstream jobs. An entry stays in the
// upstream job's record until the downstream job has stored a receipt, so a delivery can be repeated but
// not lost. Package step defines both sides (R24).
package outbox

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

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

// Config holds what a courier needs from its pod.
type Config struct {
	Client     *storeio.Client
	Listener   report.Listener
	Request    func(context.Context, Request) (Reply, error)
	Unreadable func(key string, err error)
}

const lockCount = 64

// A Courier delivers the outboxes of one pod. It is safe for concurrent use.
type Courier struct {
	config Config
	locks  [lockCount]chan struct{} // by downstream job, because concurrent deliveries to one job would conflict
}

// New returns the courier of a pod.
func New(config Config) *Courier {
	c := &Courier{config: config}
	for i := range c.locks {
		c.locks[i] = make(chan struct{}, 1)
	}
	return c
}
