package raft

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestLocksUnderFaults(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		killLeader := func() { c.kill(c.leader()) }
		storetest.LockTrial{Store: c.client(), Seed: 1, Duration: 20 * time.Second, Disrupt: killLeader}.Run(t)
	})
}
