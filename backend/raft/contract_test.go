package raft

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/backendtest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// place returns a Place whose connections alternate between a client and each of the members.
func (c *testCluster) place() backendtest.Place {
	var turn atomic.Int32
	return backendtest.Place{Connect: func(ctx context.Context) (core.Store, error) {
		i := int(turn.Add(1))
		if i%2 == 0 {
			return New(ctx, c.clientSettings())
		}
		return c.mem[i/2%len(c.mem)].Connect(), nil
	}}
}

func TestContractSingleNode(t *testing.T) {
	t.Parallel()
	backendtest.Run(t, func(t *testing.T) backendtest.Place {
		t.Helper()
		t.Parallel() // each case has its own cluster
		return newClusterOverTCP(t).grow(1).place()
	})
}

func TestContractThreeNodes(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "starts a cluster for every case")
	for _, contract := range backendtest.Cases() {
		t.Run(strings.ReplaceAll(contract.Name, " ", "_"), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 3)
				c.awaitVoters(c.mem[0], 3, 0)
				if err := contract.Check(t.Context(), c.place()); err != nil {
					t.Errorf("%v\n\tthe contract requires:\n\t- %s", err, strings.Join(contract.Rules, "\n\t- "))
				}
			})
		})
	}
}

// Requests take no time in a bubble, so only this test lets a deadline expire while three members
// replicate a write.
func TestRelease_ContractThreeNodesOverTCP(t *testing.T) {
	t.Parallel()
	backendtest.Run(t, func(t *testing.T) backendtest.Place {
		t.Helper()
		t.Parallel() // each case has its own cluster
		return startStableCluster(t).place()
	})
}

// startStableCluster starts three voters in real time, with an election timeout so long that load
// does not cause an election.
//
// The first member needs a shorter timeout to bootstrap the cluster quickly, but long enough to keep
// its lease while it promotes the others. Raft cannot change that member's leader lease later, so
// another member becomes the leader.
func startStableCluster(t *testing.T) *testCluster {
	t.Helper()
	const longest = 10 * time.Second
	c := newClusterOverTCP(t)
	c.base.Election = time.Second
	c.grow(1)
	c.base.Election = longest
	c.grow(2)
	c.awaitVoters(c.mem[0], 3, 0)
	first, next := c.mem[0].node.raft, c.mem[1].node
	config := first.ReloadableConfig()
	config.HeartbeatTimeout, config.ElectionTimeout = longest, longest
	if err := first.ReloadConfig(config); err != nil {
		t.Fatal(err)
	}
	waitfor.Condition(t, "the second member is the leader", func() bool {
		_ = c.mem[0].Transfer(t.Context(), string(next.id())) // may fail if leadership changes first
		return next.isReadyLeader()
	})
	return c
}
