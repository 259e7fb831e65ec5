package raft

import (
	"fmt"
	"sync"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// failTransfers lets the member target miss a write, and then asks the leader three times to hand
// over to it.
func (c *linkCluster) failTransfers(leader int, target string) {
	c.t.Helper()
	write(c.t, c.mem[leader], "missed")
	for range 3 {
		if c.mem[leader].Transfer(c.t.Context(), target) == nil {
			c.t.Fatal("a transfer to a member that receives no entries succeeded")
		}
	}
}

// TestWritesAfterFailedTransfers transfers leadership to a voter that cannot take over. The other
// two voters must go on accepting writes (hashicorp/raft issue 696).
func TestWritesAfterFailedTransfers(t *testing.T) {
	for name, fail := range map[string]func(c *linkCluster, i int){
		"killed":       func(c *linkCluster, i int) { c.kill(i) },
		"partitioned":  (*linkCluster).isolate,
		"stalled disk": func(c *linkCluster, i int) { c.disks[i].Stall(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startLinkCluster(newCluster(t))
				leader, target, healthy := c.roles()
				id := c.id(target)
				fail(c, target)
				c.failTransfers(leader, id)
				if err := createOnce(t, c.mem[leader], time.Second, "after"); err != nil {
					t.Fatalf("two of three voters are healthy, but a write failed: %v", err)
				}
				if err := c.mem[leader].Transfer(t.Context(), ""); err != nil {
					t.Fatal(err)
				}
				c.leaderAmong(healthy)
			})
		})
	}
}

// TestReelectionAfterFailedTransfers deposes the leader after failed transfers, and elects it again.
func TestReelectionAfterFailedTransfers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startLinkCluster(newCluster(t))
		leader, target, third := c.roles()
		c.isolate(target)
		c.failTransfers(leader, c.id(target))
		c.isolate(leader)
		waitfor.Condition(t, "the leader has stepped down", func() bool { return c.raft(leader).State() != hraft.Leader })
		time.Sleep(time.Second) // its replication goroutines exit
		c.heal()
		c.isolate(leader)
		next := c.leaderAmong(target, third)
		c.heal()
		write(t, c.mem[next], "between")
		assertHasKeys(t, c.mem[leader], "between")

		if err := c.mem[next].Transfer(t.Context(), c.id(leader)); err != nil {
			t.Fatal(err)
		}
		if err := createOnce(t, c.mem[leader], 5*time.Second, "after"); err != nil {
			t.Errorf("all voters are healthy, but a write failed: %v", err)
		}
	})
}

// TestTransferDuringWrites checks that leadership goes to the chosen voter, and that no write fails
// or has an uncertain outcome.
func TestTransferDuringWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startLinkCluster(newCluster(t))
		leader, target, third := c.roles()
		c.disks[target].Stall(100 * time.Millisecond)
		c.disks[third].Stall(50 * time.Millisecond)
		var writers sync.WaitGroup
		for i := range 200 {
			writers.Go(func() {
				time.Sleep(time.Duration(i) * time.Millisecond)
				if err := createOnce(t, c.mem[leader], 5*time.Second, fmt.Sprint("key", i)); err != nil {
					t.Errorf("write %d: %v", i, err)
				}
			})
		}
		time.Sleep(10 * time.Millisecond)
		if err := c.mem[leader].Transfer(t.Context(), c.id(target)); err != nil {
			t.Error(err)
		}
		writers.Wait()
		c.leaderAmong(target)
	})
}
