package raft

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A freezingNetwork lets connections hang while it is frozen, as stalled machines do.
type freezingNetwork struct {
	transport.Network

	frozen atomic.Bool
}

func (n *freezingNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &freezingConn{Conn: c, frozen: &n.frozen}, nil
}

type freezingConn struct {
	net.Conn

	frozen *atomic.Bool
}

func (c *freezingConn) Write(b []byte) (int, error) {
	if c.frozen.Load() {
		return len(b), nil // the response never comes
	}
	return c.Conn.Write(b)
}

// stopInTime stops one pod of the fleet, and checks the bound for Run and Close together.
func (f *embeddedFleet) stopInTime(i int) {
	f.t.Helper()
	began := time.Now()
	f.stop[i]()
	if took := time.Since(began); took > max(f.drain, 0)+10*time.Second {
		f.t.Errorf("pod %d took %v to stop", i, took)
	}
}

// startWithStuckHandlers starts a fleet that does not drain, and whose handlers return when the test ends.
func startWithStuckHandlers(t *testing.T, network transport.Network, members []Settings) *embeddedFleet {
	t.Helper()
	f := newEmbedded(t, network, members)
	f.drain = -1
	f.expected = []error{core.ErrDrained, core.ErrUncertain}
	f.start(func(context.Context, core.Run) error {
		<-t.Context().Done()
		return nil
	})
	return f
}

func TestHeavy_ShutdownIsBoundedBesideFrozenMembers(t *testing.T) {
	for _, stay := range []bool{false, true} {
		for first := range clientPod + 1 { // the leader, the followers and the client
			t.Run(fmt.Sprintf("stay=%v,first=%d", stay, first), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					network := &freezingNetwork{Network: testutil.NewPipeNetwork()}
					f := startWithStuckHandlers(t, network, threeMembers(stay))
					defer f.stopAll(0)
					f.runOn(first)
					network.frozen.Store(true)
					for i := range f.stop {
						f.stopInTime((first + i) % len(f.stop))
					}
				})
			})
		}
	}
}

// The quorum depends on the second member, and the third pod is busy for longer than that member can wait.
func TestPivotalMemberStopsInTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startWithStuckHandlers(t, testutil.NewPipeNetwork(), threeMembers(true))
		defer f.stopAll(0)
		f.runOn(2)
		f.stopInTime(0)
		f.stopInTime(1)
		if log := f.warnings.String(); !strings.Contains(log, "a drain timeout as long as theirs") {
			t.Errorf("the warnings lack the remedy:\n%s", log)
		}
	})
}

func TestPivotalMemberLeavesEvenIfItsPodHasUsedMostOfTheTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startWithStuckHandlers(t, testutil.NewPipeNetwork(), []Settings{{departure: stayIfPossible}, {departure: stayIfPossible}, {departure: stayIfPossible}})
		defer f.stopAll(0)
		f.runOn(1)
		f.stopInTime(0)
		f.stopInTime(1)

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, err := f.pods[2].Enqueue(ctx, core.Task{Handler: "later", At: time.Now().Add(time.Hour)}); err != nil {
			t.Errorf("the remaining member has no quorum: %v", err)
		}
	})
}

func TestCleanStartAndStopLogNoWarning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newEmbedded(t, testutil.NewPipeNetwork(), threeMembers(true))
		for i := range f.settings {
			f.settings[i].Election = time.Second // the first election outlasts a few join requests
		}
		f.start(slowWork)
		f.stopAll(0)
		if text := f.warnings.String(); text != "" {
			t.Errorf("the members have logged:\n%s", text)
		}
	})
}
