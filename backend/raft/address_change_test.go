package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A moveRig changes the address of a follower that the leader can reach at both of its addresses, like
// a follower that the leader has found at a new address.
type moveRig struct {
	*linkCluster

	leader, moving, third int
	addresses             [2]hraft.ServerAddress // an alias, and the real address
}

// newMoveRig starts three voters, and keeps them from changing the configuration themselves.
func newMoveRig(t *testing.T) *moveRig {
	t.Helper()
	r := &moveRig{linkCluster: startLinkCluster(newCluster(t))}
	r.leader, r.moving, r.third = r.roles()
	r.addresses = [2]hraft.ServerAddress{membership.JoinAddr(r.id(r.moving), newAddresses()[0]), r.mem[r.moving].node.raftAddr()}

	n := r.mem[r.leader].node
	n.moved.Store(&moves{r.addresses[0]: r.addresses[1]})
	unlock, err := n.lockConfig(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(unlock)
	return r
}

// move changes the follower's address and returns the error. It checks that the leader's
// configuration lists the follower as a voter at that address.
func (r *moveRig) move(addr hraft.ServerAddress, timeout time.Duration) error {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), timeout)
	defer cancel()
	n, want := r.mem[r.leader].node, hraft.Server{Suffrage: hraft.Voter, ID: r.mem[r.moving].node.id(), Address: addr}
	err := n.changeAddress(ctx, want.ID, addr)
	if !slices.Contains(n.servers(), want) {
		r.t.Errorf("the configuration %v lacks %v", n.servers(), want)
	}
	return err
}

// TestAddressChangeDuringReplication lets the race detector check address changes of a follower that
// keeps accepting entries. The changes must also commit if the quorum depends on that follower.
func TestAddressChangeDuringReplication(t *testing.T) {
	for name, tc := range map[string]struct{ needed, callerGivesUp bool }{
		"spare voter":         {},
		"needed voter":        {needed: true},
		"the caller gives up": {needed: true, callerGivesUp: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newMoveRig(t)
				term := r.raft(r.leader).CurrentTerm()
				if tc.needed {
					r.isolate(r.third)
				}
				timeout := time.Second
				if tc.callerGivesUp {
					timeout = 5 * time.Millisecond // ends while the replies are held back
				}

				stopWrites := writeEveryMillisecond(t, r.mem[r.leader])
				defer stopWrites()
				for round := range 20 {
					if err := r.move(r.addresses[round%2], timeout); err != nil && !tc.callerGivesUp {
						t.Fatal(err)
					}
					time.Sleep(time.Millisecond) // a change whose caller gave up commits in this time
				}

				if got := r.raft(r.leader).CurrentTerm(); got != term {
					t.Errorf("the changes caused an election: the term went from %d to %d", term, got)
				}
				assertHasKeys(t, r.mem[r.moving], stopWrites()...)
			})
		})
	}
}

// Nothing can commit until the leader uses the follower's new address.
func TestAddressChangeRestoresQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newMoveRig(t)
		if err := r.move(membership.JoinAddr(r.id(r.moving), newAddresses()[1]), time.Second); err != nil {
			t.Fatal(err)
		}
		r.isolate(r.third)
		if err := r.move(r.addresses[1], time.Second); err != nil {
			t.Fatal(err)
		}
	})
}

// The earlier change can commit only with a late reply of the follower that moves.
func TestAddressChangeAfterUncommittedChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newMoveRig(t)
		n := r.mem[r.leader].node
		r.isolate(r.third)
		time.AfterFunc(50*time.Millisecond, r.holdReplies(r.leader, r.moving))
		earlier := n.raft.AddNonvoter("new", membership.JoinAddr("new", newAddresses()[1]), 0, 0)

		began := time.Now()
		if err := n.changeAddress(t.Context(), r.mem[r.moving].node.id(), r.addresses[0]); !errors.Is(err, hraft.ErrEnqueueTimeout) {
			t.Errorf("the first attempt returned %v, want a timeout", err)
		}
		if err := errors.Join(earlier.Error(), r.move(r.addresses[0], time.Second)); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took >= 2*n.settings.Election {
			t.Errorf("the changes took %v of simulated time, with an election timeout of %v", took, n.settings.Election)
		}
	})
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
		for ctxtime.Sleep(ctx, time.Millisecond) {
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
