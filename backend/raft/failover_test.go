package raft

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestFailoverAfterLeaderIsKilled checks that a killed leader is replaced before the election
// timeout expires.
func TestFailoverAfterLeaderIsKilled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.base.Election = 2 * time.Second
		c.grow(3)
		c.awaitVoters(c.mem[0], 3, 0)
		synctest.Wait() // let the followers learn that they are voters
		c.kill(c.leader())
		begin := time.Now()
		c.leader()
		if took := time.Since(begin); took >= c.base.Election {
			t.Errorf("a new leader was elected after %v", took)
		}
	})
}

// The early election depends on recognizing the error of a real TCP dial to a closed port.
func TestClosedPortRefusesConnections(t *testing.T) {
	t.Parallel()
	n, addr := &node{ctx: t.Context(), settings: Settings{network: transport.TCP{}}}, proctest.QuietAddr(t)
	waitfor.Condition(t, "the probe is refused", func() bool { return n.refusesConnections(addr) })
}

// A switchedNetwork fails all dials immediately while it is off, like a host name that does not
// resolve.
type switchedNetwork struct {
	transport.Network

	off   atomic.Bool
	mu    sync.Mutex
	conns []net.Conn
}

func (n *switchedNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if n.off.Load() {
		return nil, errors.New("no such host")
	}
	c, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns = append(n.conns, c)
	return c, nil
}

func (n *switchedNetwork) turnOff() {
	n.off.Store(true)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		_ = c.Close()
	}
}

// TestReconnectedMemberCatchesUpQuickly checks that replication resumes promptly after an outage of
// six seconds. By itself, hashicorp/raft would back off for up to four more seconds.
func TestReconnectedMemberCatchesUpQuickly(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const outage = 6 * time.Second
		c := newCluster(t)
		link := &switchedNetwork{Network: c.network}
		s := c.settings(0)
		s.network = link
		leader := c.startWith(s)
		other := c.start(1)
		link.turnOff()
		write(t, leader, "meanwhile")
		time.Sleep(outage)
		link.off.Store(false)
		ctx, cancel := context.WithTimeout(t.Context(), outage/3)
		defer cancel()
		if err := other.node.fsm.WaitApplied(ctx, leader.node.raft.LastIndex()); err != nil {
			t.Errorf("the member did not catch up within %v: %v", outage/3, err)
		}
	})
}
