package raft

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// hasEntries and hasSnapshot recognize Raft's requests by the names of their encoded fields.
func hasEntries(data []byte) bool  { return bytes.Contains(data, []byte("AppendedAt")) }
func hasSnapshot(data []byte) bool { return bytes.Contains(data, []byte("SnapshotVersion")) }

func TestLostReplyAfterSnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startLinkCluster(newClusterOnDisk(t))
		leader, second, third := c.roles()
		c.isolate(third)
		c.compactAt(leader, c.raft(leader).LastIndex()+10)
		write(t, c.mem[leader], "after the snapshot")

		snapshots, lost := 0, false
		c.setFilter(func(to string, data []byte) fate {
			switch {
			case to != c.hosts[third]:
			case hasSnapshot(data):
				if snapshots++; snapshots > 1 {
					return requestLost // a loop without pauses would stop the simulated clock
				}
			case snapshots > 0 && !lost && hasEntries(data):
				lost = true
				return replyLost
			}
			return delivered
		})
		c.heal()
		time.Sleep(10 * time.Second)
		c.setFilter(nil)
		if snapshots != 1 || !lost {
			c.isolate(third)
			t.Fatalf("the member was sent %d snapshots, want 1; a reply was lost: %v", snapshots, lost)
		}

		assertSameDigests(t, c.mem[leader], 3)
		c.kill(second)
		write(t, c.mem[leader], "last")
		assertHasKeys(t, c.mem[third], "first", "after the snapshot", "last")
	})
}

func TestStalledVoterDoesNotCount(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startLinkCluster(newCluster(t))
		leader, second, third := c.roles()
		s := c.mem[leader]
		assertStalled := func(want ...string) {
			t.Helper()
			time.Sleep(20 * time.Second)
			var stalled []string
			for _, m := range s.node.status().Members {
				if m.Stalled > 0 {
					stalled = append(stalled, m.ID)
				}
			}
			if !slices.Equal(stalled, want) {
				t.Fatalf("the stalled members are %v, want %v", stalled, want)
			}
		}
		assertStalled() // an idle cluster

		c.setFilter(func(to string, data []byte) fate {
			if to == c.hosts[third] && hasEntries(data) {
				return requestLost
			}
			return delivered
		})
		write(t, s, "without the third")
		assertStalled(c.id(third))
		if err := s.Remove(t.Context(), c.id(second)); !errors.Is(err, core.ErrRefused) {
			t.Errorf("removing the only working follower: %v, want ErrRefused", err)
		}

		c.kill(second)
		assertStalled(c.id(third))
		found, err := s.Check(t.Context())
		if !slices.ContainsFunc(found, func(f core.Finding) bool { return f.Severe && strings.Contains(f.Problem, "only 1 of 3 voters") }) {
			t.Errorf("the lost quorum is not reported: %+v, %v", found, err)
		}

		c.setFilter(nil)
		assertStalled()
	})
}
