package faults_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/localserver"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// raftNeeds describes the Raft cluster that a fault requires.
type raftNeeds struct {
	network bool // gives each pod its own host, so that it can be partitioned
	volumes bool // gives each data directory its own file system, which can be frozen or filled
}

const (
	raftVoters = 3        // number of voting pods; the remaining pods are non-voters
	volumeSize = 64 << 20 // bytes
	raftPort   = "7000"   // used when each pod has its own host
	raftSecret = "a secret of a cluster that lives for a minute"
)

// A raftBackend is the Raft cluster that the pods form among themselves.
type raftBackend struct {
	t       *testing.T
	needs   *raftNeeds
	options string            // extra query parameters for the members' URLs
	net     *proctest.Network // nil unless the fault needs a test network
	volumes []*proctest.Volume
	addrs   []string // indexed by pod
	dirs    []string
	watcher *raft.Store // client for status requests; opened on first use
}

func newRaftBackend(t *testing.T, pods int, needs *raftNeeds, options string) *raftBackend {
	t.Helper()
	g := &raftBackend{t: t, needs: needs, options: options}
	if needs.network {
		g.net = proctest.StartNetwork(t, pods)
	}
	for i := range pods {
		if needs.network {
			g.addrs = append(g.addrs, net.JoinHostPort(g.net.Hosts[i].Addr, raftPort))
		} else {
			g.addrs = append(g.addrs, proctest.QuietAddr(t))
		}
		dir := t.TempDir()
		if needs.volumes {
			g.volumes = append(g.volumes, proctest.StartVolume(t, volumeSize))
			dir = g.volumes[i].Dir
		}
		g.dirs = append(g.dirs, filepath.Join(dir, "member"))
	}
	return g
}

func (g *raftBackend) start(i int, bin, name string, args []string) *proctest.Pod {
	g.t.Helper()
	address := localserver.RaftMemberURL(g.client(), g.dirs[i], g.addrs[i], "")
	if i >= raftVoters {
		address += "&voter=false"
	}
	if g.options != "" {
		address += "&" + g.options
	}
	args = append([]string{"--backend", address}, args...)
	if g.net != nil {
		return proctest.StartPodOn(g.t, g.net.Hosts[i], bin, name, args...)
	}
	return proctest.StartPod(g.t, bin, name, args...)
}

// client returns the backend URL for a client that is not a member.
func (g *raftBackend) client() string {
	return "raft://:" + url.PathEscape(raftSecret) + "@" + strings.Join(g.addrs[:raftVoters], ",")
}

func (g *raftBackend) open(ctx context.Context) (core.Store, error) {
	return raft.Open(ctx, g.client())
}

func (g *raftBackend) outlivesPods() bool            { return false }
func (g *raftBackend) earlyTolerance() time.Duration { return 0 }

// status returns the cluster status from the leader, or from another member if there is no leader.
func (g *raftBackend) status(ctx context.Context) (raft.Status, error) {
	if g.watcher == nil {
		store, err := raft.Open(ctx, g.client())
		if err != nil {
			return raft.Status{}, err
		}
		g.watcher = store
		g.t.Cleanup(func() { _ = store.Close() }) // a client has no data to flush
	}
	return g.watcher.Status(ctx)
}

// health returns an error if there is no leader, or if a member is missing, unexpected, unreachable
// or has the wrong voting status.
func (g *raftBackend) health(ctx context.Context) error {
	status, err := g.status(ctx)
	if err != nil {
		return err
	}
	if status.Role != "leader" {
		return fmt.Errorf("no leader responded; %s responded as a %s", status.Addr, status.Role)
	}
	var wrong []error
	if len(status.Members) != len(g.addrs) {
		wrong = append(wrong, fmt.Errorf("there are %d members", len(status.Members)))
	}
	for i, addr := range g.addrs {
		at := slices.IndexFunc(status.Members, func(m raft.Member) bool { return m.Addr == addr })
		switch {
		case at < 0:
			wrong = append(wrong, fmt.Errorf("member %d is missing", i))
		case status.Members[at].Voter != (i < raftVoters):
			wrong = append(wrong, fmt.Errorf("member %d votes: %t", i, status.Members[at].Voter))
		case status.Members[at].Silent > 0:
			wrong = append(wrong, fmt.Errorf("member %d is silent", i))
		}
	}
	return errors.Join(wrong...)
}

// checkConsistency checks that all members' tables have the same hash at the same log index.
func (g *raftBackend) checkConsistency() {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), waitfor.Limit)
	defer cancel()
	var digests []raft.Digest
	waitfor.Success(g.t, "all members have hashed their tables", func() (err error) {
		digests, err = g.watcher.Verify(ctx)
		if i := slices.IndexFunc(digests, func(d raft.Digest) bool { return d.Error != "" }); i >= 0 {
			return fmt.Errorf("%s: %s", digests[i].ID, digests[i].Error)
		}
		return err
	})
	if err := compareDigests(digests, len(g.addrs)); err != nil {
		g.t.Error(err)
	}
}

// compareDigests returns an error unless there is one digest per member and all digests are equal.
func compareDigests(digests []raft.Digest, members int) error {
	var wrong []error
	if len(digests) != members {
		wrong = append(wrong, fmt.Errorf("%d members have hashed their tables, not %d", len(digests), members))
	}
	for _, d := range digests {
		if d.Error != "" || d.Index == 0 || d.Index != digests[0].Index || d.Hash == "" || d.Hash != digests[0].Hash {
			wrong = append(wrong, fmt.Errorf("the members' tables differ, or cannot be compared: %+v and %+v", digests[0], d))
		}
	}
	return errors.Join(wrong...)
}

// leader waits until a pod other than the given ones reports that it is the Raft leader, and
// returns that pod's index.
func (s *testEnv) leader(but ...int) int {
	s.t.Helper()
	index := -1
	waitfor.Condition(s.t, "there is a leader", func() bool {
		status, err := s.status(s.t.Context())
		if err != nil || status.Role != "leader" {
			return false
		}
		index = slices.Index(s.addrs, status.Addr)
		return index >= 0 && !slices.Contains(but, index)
	})
	return index
}

// follower returns the index of a voter that is not the leader.
func (s *testEnv) follower() int {
	s.t.Helper()
	return (s.leader() + 1) % raftVoters
}

// wipe removes the data directory of a member that has exited.
func (g *raftBackend) wipe(i int) {
	g.t.Helper()
	if err := os.RemoveAll(g.dirs[i]); err != nil {
		g.t.Fatal(err)
	}
}
