package raft

import (
	"fmt"
	"sync"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestSnapshotOverStaleLog reconnects a deposed leader that has uncommitted entries and needs a
// snapshot. It must catch up and keep none of those entries (hashicorp/raft issue 697).
func TestSnapshotOverStaleLog(t *testing.T) {
	for name, distance := range map[string]int{"before": -5, "at": 0, "after": 5} {
		t.Run("the log ends "+name+" the snapshot", func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startLinkCluster(newClusterOnDisk(t))
				old, second, third := c.roles()
				shared := c.raft(old).LastIndex()
				c.isolate(old)
				var writers sync.WaitGroup
				for i := range 15 {
					writers.Go(func() { _ = createOnce(t, c.mem[old], time.Second, fmt.Sprint("lost", i)) })
				}
				writers.Wait()
				staleTerm, staleEnd := c.raft(old).CurrentTerm(), c.raft(old).LastIndex()

				next := c.leaderAmong(second, third)
				c.compactAt(next, uint64(int(staleEnd)-distance))
				write(t, c.mem[next], "last")
				c.heal()
				assertHasKeys(t, c.mem[old], "first", "last")
				for i := shared + 1; i <= staleEnd; i++ {
					var entry hraft.Log
					if c.mem[old].node.disk.LogStore().GetLog(i, &entry) == nil && entry.Term == staleTerm {
						t.Fatalf("the stale entry %d is still in the log", i)
					}
				}

				if err := c.mem[next].Transfer(t.Context(), c.id(old)); err != nil {
					t.Fatal(err)
				}
				write(t, c.mem[c.leaderAmong(old)], "as the leader")
				c.kill(old)
				c.restart(old)
				assertSameDigests(t, c.mem[next], 3)
			})
		})
	}
}

// compactAt writes until the leader's log ends at index, and replaces that log with a snapshot.
func (c *linkCluster) compactAt(leader int, index uint64) {
	c.t.Helper()
	r := c.raft(leader)
	for r.LastIndex() < index {
		write(c.t, c.mem[leader], fmt.Sprint("fill", r.LastIndex()))
	}
	if err := r.Snapshot().Error(); err != nil {
		c.t.Fatal(err)
	}
	if err := c.mem[leader].node.disk.LogStore().DeleteRange(1, index-1); err != nil {
		c.t.Fatal(err)
	}
}
