package raft

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestAddressChangeDuringReplication changes the address of a follower that keeps accepting entries,
// as a follower does that the leader has found at a new address. The race detector checks the changes
// (hashicorp/raft issue 681). They must also commit if the quorum depends on that follower.
func TestAddressChangeDuringReplication(t *testing.T) {
	for name, needed := range map[string]bool{"spare voter": false, "needed voter": true} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startLinkCluster(newCluster(t))
				leader, moving, third := c.roles()
				n, follower := c.mem[leader].node, c.mem[moving].node
				term := n.raft.CurrentTerm()
				unlock, err := n.lockConfig(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				defer unlock()
				if needed {
					c.isolate(third)
				}
				alias := membership.JoinAddr(c.id(moving), newAddresses()[0])
				n.moved.Store(&moves{alias: follower.raftAddr()})

				stopWrites := writeEveryMillisecond(t, c.mem[leader])
				defer stopWrites()
				for round := range 20 {
					addr := []hraft.ServerAddress{alias, follower.raftAddr()}[round%2]
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					err := n.changeAddress(ctx, follower.id(), addr)
					cancel()
					if err != nil {
						t.Fatal(err)
					}
					if want := (hraft.Server{Suffrage: hraft.Voter, ID: follower.id(), Address: addr}); !slices.Contains(n.servers(), want) {
						t.Fatalf("the configuration %v lacks %v", n.servers(), want)
					}
				}

				if got := n.raft.CurrentTerm(); got != term {
					t.Errorf("the changes caused an election: the term went from %d to %d", term, got)
				}
				assertHasKeys(t, c.mem[moving], stopWrites()...)
			})
		})
	}
}

// writeEveryMillisecond starts a write each millisecond. The returned function stops that, waits for
// the writes and returns their keys.
func writeEveryMillisecond(t *testing.T, s *Store) (stop func() (keys []string)) {
	ctx, cancel := context.WithCancel(t.Context())
	var (
		keys    []string
		writers sync.WaitGroup
	)
	writers.Go(func() {
		for sleep(ctx, time.Millisecond) {
			key := fmt.Sprint("key", len(keys))
			keys = append(keys, key)
			writers.Go(func() {
				if err := createOnce(t, s, time.Second, key); err != nil {
					t.Error(err)
				}
			})
		}
	})
	return func() []string {
		cancel()
		writers.Wait()
		return keys
	}
}
