package membership

import (
	"errors"
	"io"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A testCluster runs real Raft nodes in a synctest bubble, to verify the assumptions that
// NextChange makes about Raft.
type testCluster struct {
	*testing.T

	nodes map[string]*testNode
}

type testNode struct {
	*hraft.Raft

	transport *hraft.InmemTransport
}

type noopFSM struct{ hraft.FSMSnapshot }

func (noopFSM) Apply(*hraft.Log) any { return nil }

func (f noopFSM) Snapshot() (hraft.FSMSnapshot, error) { return f, nil }

func (noopFSM) Restore(io.ReadCloser) error { return nil }

// newTestCluster starts the given voters and non-voters. The first voter becomes the leader.
func newTestCluster(t *testing.T, voters, others []string) *testCluster {
	t.Helper()
	c := &testCluster{t, make(map[string]*testNode)}
	var initial hraft.Configuration
	for _, id := range append(voters, others...) {
		_, transport := hraft.NewInmemTransportWithTimeout(hraft.ServerAddress(id), 500*time.Millisecond)
		c.nodes[id] = &testNode{transport: transport}
	}
	for _, id := range voters {
		initial.Servers = append(initial.Servers, hraft.Server{ID: hraft.ServerID(id), Address: hraft.ServerAddress(id)})
	}
	for id, n := range c.nodes {
		conf := hraft.DefaultConfig()
		conf.LocalID, conf.LogOutput = hraft.ServerID(id), io.Discard
		if id != voters[0] {
			conf.HeartbeatTimeout, conf.ElectionTimeout = 2*time.Second, 2*time.Second // so that the first voter wins the election
		}
		store := hraft.NewInmemStore()
		r, err := hraft.NewRaft(conf, noopFSM{}, store, store, hraft.NewDiscardSnapshotStore(), n.transport)
		if err != nil {
			t.Fatal(err)
		}
		n.Raft = r
	}
	for id := range c.nodes {
		c.link(id, true)
	}
	leader := c.nodes[voters[0]]
	if err := leader.BootstrapCluster(initial).Error(); err != nil {
		t.Fatal(err)
	}
	sleep(10 * time.Second)
	for _, id := range others {
		if err := leader.AddNonvoter(hraft.ServerID(id), hraft.ServerAddress(id), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
	}
	sleep(time.Second)
	return c
}

// link connects a node to all others, or disconnects it from them.
func (c *testCluster) link(id string, joined bool) {
	for other, n := range c.nodes {
		switch {
		case other == id:
		case joined:
			n.transport.Connect(hraft.ServerAddress(id), c.nodes[id].transport)
			c.nodes[id].transport.Connect(hraft.ServerAddress(other), n.transport)
		default:
			n.transport.Disconnect(hraft.ServerAddress(id))
			c.nodes[id].transport.Disconnect(hraft.ServerAddress(other))
		}
	}
}

func (c *testCluster) close() {
	for _, n := range c.nodes {
		if err := n.Shutdown().Error(); err != nil {
			c.Error(err)
		}
		if err := n.transport.Close(); err != nil {
			c.Error(err)
		}
	}
}

// applyChanges applies the changes that NextChange proposes until there are none, and returns their
// number.
func (c *testCluster) applyChanges(leader *testNode, members []Peer) int {
	c.Helper()
	for n := range 10 {
		next, ok := NextChange(members, planLimits())
		if !ok {
			return n
		}
		members = afterChange(members, next)
		id := hraft.ServerID(next.ID)
		var future hraft.IndexFuture
		switch next.Action {
		case Promote:
			future = leader.AddVoter(id, hraft.ServerAddress(next.ID), 0, 0)
		case Demote:
			future = leader.DemoteVoter(id, 0, 0)
		case Remove:
			future = leader.RemoveServer(id, 0, 0)
		}
		if err := future.Error(); err != nil {
			c.Fatalf("%v %s: %v", next.Action, next.ID, err)
		}
	}
	c.Fatal("no end of changes")
	return 0
}

func (c *testCluster) voters(leader *testNode) string {
	c.Helper()
	var voters string
	for _, s := range leader.GetConfiguration().Configuration().Servers {
		if s.Suffrage == hraft.Voter {
			voters += string(s.ID)
		}
	}
	return voters
}

// TestDeadVoterIsRemovedFirst makes the replacement for a dead voter fail just before its
// promotion. If the replacement is promoted first, the cluster loses its quorum. If the dead voter
// is removed first, the cluster keeps it.
func TestDeadVoterIsRemovedFirst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, []string{"a", "b", "c"}, []string{"d"})
		defer c.close()
		a := c.nodes["a"]
		c.link("c", false)
		sleep(time.Minute)
		c.link("d", false)
		if n := c.applyChanges(a, peers(t, "a leader, b voter, c voter dead, d")); n != 2 || c.voters(a) != "abd" {
			t.Errorf("%d changes, and %s vote", n, c.voters(a))
		}
		if err := a.Apply(nil, 0).Error(); err != nil {
			t.Error(err)
		}
	})
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, []string{"a", "b", "c"}, []string{"d"})
		defer c.close()
		a := c.nodes["a"]
		c.link("c", false)
		sleep(time.Minute)
		c.link("d", false)
		if err := a.AddVoter("d", "d", 0, 0).Error(); !errors.Is(err, hraft.ErrLeadershipLost) {
			t.Errorf("promoted first: %v, want the leadership lost", err)
		}
		sleep(time.Minute)
		for _, n := range c.nodes {
			if n.State() == hraft.Leader {
				t.Error("there is a leader")
			}
		}
	})
}

// TestRemoveDepartedVoterOfTwo checks that a leader can remove the only other voter after that
// voter has gone. The leader alone is a majority of the new configuration.
func TestRemoveDepartedVoterOfTwo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, []string{"a", "b"}, nil)
		defer c.close()
		a := c.nodes["a"]
		c.link("b", false)
		c.applyChanges(a, peers(t, "a leader, b voter leaving silent"))
		sleep(time.Minute)
		if err := a.Apply(nil, 0).Error(); err != nil || c.voters(a) != "a" {
			t.Errorf("%s vote: %v", c.voters(a), err)
		}
	})
}

// TestGrowingAndShrinking checks that Raft accepts the proposed changes from one voter to five and
// back.
func TestGrowingAndShrinking(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, []string{"a"}, []string{"b", "c", "d", "e", "f"})
		defer c.close()
		a := c.nodes["a"]
		for _, step := range []struct{ members, voters string }{
			{"a leader, b, c, d, e, f", "abcde"},
			{"a leader, b voter, c voter, d voter, e voter leaving, f", "abcdf"},
			{"a leader, b voter, c voter, d voter, f voter leaving", "abc"},
			{"a leader, b voter leaving, c voter, d leaving", "a"},
		} {
			c.applyChanges(a, peers(t, step.members))
			if got := c.voters(a); got != step.voters {
				t.Errorf("%s: %s vote, want %s", step.members, got, step.voters)
			}
			if err := a.Apply(nil, 0).Error(); err != nil {
				t.Error(err)
			}
		}
	})
}

// sleep advances the time in a synctest bubble.
func sleep(d time.Duration) { <-time.After(d) }
