package client

import (
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/rpc"
)

// FromScheduler returns a Client that accesses the store directly through s.
func FromScheduler(s *core.Scheduler) Client { return &rpc.Local{Scheduler: s, Backend: s.Store()} }
