package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/storage"
	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A testCluster runs members in this process.
//
// Most tests run it in a bubble, on an in-memory network. The simulated clock advances only when
// every goroutine is idle, so load cannot cause an election or a timeout. That also holds for
// members with real data directories, because the clock stands still during file I/O.
type testCluster struct {
	t       *testing.T
	network transport.Network
	base    Settings // settings that all members share
	hosts   []string
	mem     []*Store

	networkOf func(member int) transport.Network // if set, gives each member its own view of network

	dir   string                // parent of the data directories; empty if the disks are in memory
	disks map[int]*storage.Disk // in-memory disks, by member
}

// newCluster returns a cluster without members, with an in-memory network and in-memory disks. It
// must be called in a bubble.
func newCluster(t *testing.T) *testCluster {
	t.Helper()
	t.Cleanup(func() { <-time.After(time.Minute) }) // Raft's backoff timers outlive its shutdown
	return &testCluster{
		t: t, network: testutil.NewPipeNetwork(), disks: map[int]*storage.Disk{},
		base: Settings{Election: 300 * time.Millisecond},
	}
}

// newClusterOnDisk is like newCluster, but gives each member a real data directory.
func newClusterOnDisk(t *testing.T) *testCluster {
	t.Helper()
	dir := t.TempDir()
	c := newCluster(t)
	c.dir = dir
	return c
}

// newClusterOverTCP returns a cluster without members that runs in real time, with loopback
// connections and real data directories. Its short election timeout suits only a single voter,
// which cannot lose an election.
func newClusterOverTCP(t *testing.T) *testCluster {
	t.Helper()
	proctest.SkipIfShort(t, "starts Raft members")
	return &testCluster{
		t: t, network: transport.TCP{}, dir: t.TempDir(),
		base: Settings{Election: 100 * time.Millisecond, Timeout: time.Minute, Disk: time.Hour},
	}
}

// startCluster starts a cluster of n members in a bubble.
func startCluster(t *testing.T, n int) *testCluster {
	t.Helper()
	return newCluster(t).grow(n)
}

// grow starts n more members and returns c. The first member bootstraps the cluster.
func (c *testCluster) grow(n int) *testCluster {
	c.t.Helper()
	for range n {
		c.mem = append(c.mem, c.start(len(c.mem)))
	}
	return c
}

// settings returns the settings of member i, with a new port.
func (c *testCluster) settings(i int) Settings {
	s := c.base
	s.Hosts, s.Listen, s.Advertise, s.network = c.hosts, "127.0.0.1:0", "127.0.0.1:0", c.network
	if c.networkOf != nil {
		s.network = c.networkOf(i)
	}
	s.Dead = time.Hour // no test may pass because a member was removed as dead
	s.Logger = slog.New(slog.NewTextHandler(c.t.Output(), nil))
	if s.Fatal == nil {
		s.Fatal = func(err error) { c.t.Error(err) }
	}
	if c.dir != "" {
		s.Dir = filepath.Join(c.dir, strconv.Itoa(i))
		return s
	}
	if c.disks[i] == nil {
		c.disks[i] = storage.NewMemory(fmt.Sprint("member", i))
	}
	s.disk = c.disks[i]
	return s
}

// open starts a member or a client, and closes it when the test ends.
func (c *testCluster) open(s Settings) *Store {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waitfor.Limit)
	defer cancel()
	store, err := New(ctx, s)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = store.Close() })
	return store
}

// start starts member i at a new address.
func (c *testCluster) start(i int) *Store {
	c.t.Helper()
	return c.startWith(c.settings(i))
}

// startWith starts a member and adds its address to the host list.
func (c *testCluster) startWith(s Settings) *Store {
	c.t.Helper()
	store := c.open(s)
	c.hosts = append(c.hosts, store.Addr())
	return store
}

// restart starts member i at its previous address.
func (c *testCluster) restart(i int) {
	c.t.Helper()
	s := c.settings(i)
	s.Listen, s.Advertise = c.hosts[i], c.hosts[i]
	c.mem[i] = c.open(s)
}

// kill stops a member as SIGKILL would, without leaving the cluster or transferring leadership.
func (c *testCluster) kill(i int) {
	c.t.Helper()
	c.mem[i].node.failed.Store(true)
	if err := c.mem[i].Close(); err != nil {
		c.t.Fatal(err)
	}
	c.mem[i] = nil
}

// wipe deletes the real data directory of a stopped member.
func (c *testCluster) wipe(i int) {
	c.t.Helper()
	if err := os.RemoveAll(c.settings(i).Dir); err != nil {
		c.t.Fatal(err)
	}
}

// clientSettings returns the settings of a client of the cluster.
func (c *testCluster) clientSettings() Settings {
	return Settings{Hosts: c.hosts, Timeout: c.base.Timeout, Logger: discardLogger(), network: c.network}
}

// client opens a client of the cluster, and closes it when the test ends.
func (c *testCluster) client() *Store {
	c.t.Helper()
	return c.open(c.clientSettings())
}

// leader waits for a ready leader and returns its index in c.mem.
func (c *testCluster) leader() int {
	c.t.Helper()
	found := -1
	waitfor.Condition(c.t, "a leader is ready", func() bool {
		for i, s := range c.mem {
			if s != nil && s.node.leadership.Load().ready {
				found = i
				return true
			}
		}
		return false
	})
	return found
}

// awaitVoters waits until the leader reports the given numbers of voters and non-voters.
func (c *testCluster) awaitVoters(s *Store, voters, others int) {
	c.t.Helper()
	waitfor.Success(c.t, fmt.Sprintf("there are %d voters and %d non-voters", voters, others), func() error {
		st, err := s.Status(c.t.Context())
		if err != nil {
			return err
		}
		if st.Leader == "" {
			return errors.New("no leader is known")
		}
		v := 0
		for _, m := range st.Members {
			if m.Voter {
				v++
			}
		}
		if v != voters || len(st.Members)-v != others {
			return fmt.Errorf("the status is %+v", st)
		}
		return nil
	})
}
