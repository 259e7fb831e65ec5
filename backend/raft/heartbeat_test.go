package raft

import (
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestLateVotesAfterHeartbeat delivers a candidate's votes just after a heartbeat from the leader
// of the next term. The votes must not make it a second leader of that term (hashicorp/raft issue
// 695).
func TestLateVotesAfterHeartbeat(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startLinkCluster(newCluster(t))
		old, late, third := c.roles()
		conf := c.raft(late).ReloadableConfig()
		conf.ElectionTimeout = time.Minute // the candidacy outlasts the next election
		if err := c.raft(late).ReloadConfig(conf); err != nil {
			t.Fatal(err)
		}

		deliverOldsVote, deliverThirdsVote := c.holdReplies(late, old), c.holdReplies(late, third)
		if err := c.mem[old].Transfer(t.Context(), c.id(late)); err != nil {
			t.Fatal(err)
		}
		c.cutLink(old, late)
		c.cutLink(third, late)
		next := c.leaderAmong(old, third)
		term := c.raft(next).CurrentTerm()
		if err := createOnce(t, c.mem[next], time.Second, "claim"); err != nil {
			t.Fatal(err)
		}

		// The leader sends no entries until a heartbeat is answered, so only a heartbeat arrives.
		answerHeartbeat := c.holdReplies(next, late)
		c.heal()
		waitfor.Condition(t, "the candidate has received a heartbeat", func() bool { return c.raft(late).CurrentTerm() == term })
		c.cutLink(next, late)
		answerHeartbeat()
		deliverOldsVote()
		deliverThirdsVote()
		time.Sleep(time.Millisecond)

		if c.raft(late).State() == hraft.Leader {
			t.Errorf("term %d has a second leader", c.raft(late).CurrentTerm())
		}
		if createOnce(t, c.mem[late], 5*time.Second, "claim") == nil {
			t.Error("the same claim was acknowledged twice")
		}
		c.heal()
		assertSameDigests(t, c.mem[next], 3)
	})
}

// TestDiskStallCausesNoElection stalls disks during a write, for longer than the election timeout.
func TestDiskStallCausesNoElection(t *testing.T) {
	const stall = 800 * time.Millisecond
	for name, offsets := range map[string][]int{"leader": {0}, "one follower": {1}, "both followers": {1, 2}, "all": {0, 1, 2}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startLinkCluster(newCluster(t))
				leader := c.leader()
				term := c.raft(leader).CurrentTerm()
				var views []*leadership
				for _, m := range c.mem {
					views = append(views, m.node.leadership.Load())
				}
				for _, key := range []string{"a", "b", "c", "d", "e"} {
					for _, offset := range offsets {
						c.disks[(leader+offset)%3].Stall(stall)
					}
					if err := createOnce(t, c.mem[leader], 5*time.Second, key); err != nil {
						t.Fatal(err)
					}
					time.Sleep(2 * stall)
				}
				for i, m := range c.mem {
					if got := c.raft(i).CurrentTerm(); got != term || m.node.leadership.Load() != views[i] {
						t.Errorf("member %d lost its leader of term %d, and is in term %d", i, term, got)
					}
				}
			})
		})
	}
}
