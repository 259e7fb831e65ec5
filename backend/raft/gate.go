package raft

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
)

// A gate counts the calls into Raft that are in progress. After Raft is shut down, it never
// completes some of the requests that it had queued. Shutdown therefore closes the gate to new
// calls and waits for the current calls first. A leadership transfer uses another gate to pause
// writes.
type gate struct {
	mu     sync.Mutex
	closed bool
	active int
	empty  chan struct{} // closed when the gate is closed and no call is active; nil while the gate is open
}

func (g *gate) Enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.active++
	return true
}

func (g *gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.active--; g.active == 0 && g.empty != nil {
		close(g.empty)
	}
}

// close makes Enter fail until reopen is called. It returns a channel that is closed when the last
// active call has left. The gate must be open.
func (g *gate) close() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed, g.empty = true, make(chan struct{})
	if g.active == 0 {
		close(g.empty)
	}
	return g.empty
}

// reopen lets calls enter again.
func (g *gate) reopen() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed, g.empty = false, nil
}

// errRaftTimeout means that Raft did not complete a request in time. The request may still take
// effect.
var errRaftTimeout = errors.New("the Raft library did not complete the request in time")

var errShuttingDown = fmt.Errorf("%w: this member is shutting down: %w", transport.ErrNotSent, core.ErrClosed)

// callRaft runs fn, which calls into Raft, and waits for its result. It returns errRaftTimeout if
// ctx ends first, and ErrNotSent if the member is shutting down and fn was not run.
func (n *node) callRaft(ctx context.Context, fn func() error) error {
	if !n.raftCalls.Enter() {
		return errShuttingDown
	}
	result := make(chan error, 1)
	go func() {
		defer n.raftCalls.Leave()
		result <- fn()
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", errRaftTimeout, context.Cause(ctx))
	}
}

// shutdownWait is how long a stopping member waits for pending Raft calls, both before and after it
// shuts Raft down.
const shutdownWait = time.Second
