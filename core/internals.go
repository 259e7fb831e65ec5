package core

import (
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/migrate"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
)

// internals holds the parts of a Scheduler on which other packages of this module are built.
type internals struct {
	Requests   *request.Client
	Transfer   migrate.Host
	SessionTTL time.Duration

	// PortablePayloads is true if every release of the handlers understands the payloads of the others,
	// as the built-in handlers do. Set it before Run.
	PortablePayloads bool

	// Status converts a decoded record. The argument pods maps sessions to the names of their pods.
	Status func(version uint64, spec *jobdef.Spec, state *step.State, pods map[string]string) JobStatus
	Pods   func([]*fleet.Peer) []Pod

	// Admin holds the Scheduler's *admin.Client, so that all of its users share one cache of tokens.
	Admin atomic.Value

	// The pod publishes the results of these functions with each heartbeat.
	Archive  atomic.Pointer[func() admintype.ArchiveStatus]
	Problems atomic.Pointer[func() []string]
}

// Internals is reserved for the packages of this module, such as admin and transfer.
func (s *Scheduler) Internals() *internals { return &s.internals } //nolint:revive // the type is not part of the API

func (in *internals) connect(s *Scheduler) {
	in.Requests = s.requests
	in.Transfer = migrate.NewHost(s.requests)
	in.SessionTTL = s.opts.SessionTTL
	in.Pods = publicPods
	in.Status = func(version uint64, spec *jobdef.Spec, state *step.State, pods map[string]string) JobStatus {
		status := statusOf(version, spec, state, s.clock.StoreTime())
		status.setPodNames(pods)
		return status
	}
}
