package raft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// write creates a record, and retries until it exists.
func write(t *testing.T, s *Store, key string) {
	t.Helper()
	waitfor.Success(t, "the write of "+key+" succeeds", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		a, err := s.Apply(ctx, []core.Op{{Old: core.Record{Key: key}, New: core.Record{State: []byte("state of " + key)}}})
		if err != nil {
			return err
		}
		if err := a.Results[0].Err; err != nil && !errors.Is(err, core.ErrConflict) { // a conflict means that an earlier attempt succeeded
			return err
		}
		return nil
	})
}

// assertHasKeys waits until s can read the records that write created.
func assertHasKeys(t *testing.T, s *Store, keys ...string) {
	t.Helper()
	waitfor.Success(t, "the records are readable", func() error {
		recs, err := s.Get(t.Context(), core.GetQuery{Keys: keys})
		if err != nil {
			return err
		}
		for _, r := range recs {
			if string(r.State) != "state of "+r.Key {
				return fmt.Errorf("%s is %q", r.Key, r.State)
			}
		}
		return nil
	})
}

// assertSameDigests checks that all members report the same hash at the same index.
func assertSameDigests(t *testing.T, s *Store, members int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
	defer cancel()
	digests, err := s.Verify(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if len(digests) != members {
		t.Fatalf("%d members answered, want %d: %+v", len(digests), members, digests)
	}
	for _, d := range digests {
		if d.Error != "" || d.Hash == "" || d.Hash != digests[0].Hash || d.Index != digests[0].Index {
			t.Fatalf("the members differ: %+v", digests)
		}
	}
}

func TestSevenMembers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		write(t, c.mem[0], "a")
		for i := 1; i < 7; i++ {
			c.mem = append(c.mem, c.start(i))
			assertHasKeys(t, c.mem[i], "a") // New returns only after the member has caught up
		}
		c.awaitVoters(c.mem[3], 5, 2)
		assertSameDigests(t, c.mem[6], 7)
		for i := range 5 { // start with the first member, which is the leader
			if err := c.mem[i].Close(); err != nil {
				t.Fatal(err)
			}
			c.mem[i] = nil
			write(t, c.mem[6], fmt.Sprint("after", i))
		}
		c.awaitVoters(c.mem[6], 1, 1)
		assertHasKeys(t, c.mem[5], "a", "after0", "after4")
		assertSameDigests(t, c.mem[5], 2)
	})
}

func TestRestartAllMembers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterOnDisk(t).grow(3)
		c.awaitVoters(c.mem[0], 3, 0)
		for round := range 3 {
			write(t, c.mem[round], fmt.Sprint("round", round))
			for i := range c.mem {
				c.kill(i)
			}
			var started sync.WaitGroup
			for i := range c.mem {
				started.Go(func() { c.restart(i) }) // start concurrently, because each member waits for a quorum
			}
			started.Wait()
			assertHasKeys(t, c.mem[0], fmt.Sprint("round", round))
		}
		assertSameDigests(t, c.mem[0], 3)
	})
}

func TestLeaderKilled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 4)
		c.awaitVoters(c.mem[0], 3, 1)
		client := c.client()
		for round := range 3 {
			write(t, client, fmt.Sprint("before", round))
			i := c.leader()
			c.kill(i)
			write(t, client, fmt.Sprint("after", round))
			c.restart(i)
			assertHasKeys(t, c.mem[i], fmt.Sprint("before", round), fmt.Sprint("after", round))
		}
		c.awaitVoters(client, 3, 1)
		assertSameDigests(t, client, 4)
	})
}

func TestWipedVoter(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterOnDisk(t).grow(3)
		c.awaitVoters(c.mem[0], 3, 0)
		write(t, c.mem[0], "a")
		old := c.mem[0].node.disk.Identity()
		c.kill(0) // the first host must not bootstrap a second cluster after the wipe
		c.wipe(0)
		c.restart(0)
		assertHasKeys(t, c.mem[0], "a")
		if now := c.mem[0].node.disk.Identity(); now.ID == old.ID || now.Cluster != old.Cluster {
			t.Errorf("the wiped member is %+v, and was %+v", now, old)
		}
		c.awaitVoters(c.mem[1], 3, 0)
		assertSameDigests(t, c.mem[0], 3)
	})
}

func TestMemberChangesAddress(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		id := c.mem[1].node.disk.Identity()
		c.kill(1)
		c.mem[1] = c.start(1) // restarts on a different port
		if now := c.mem[1].node.disk.Identity(); now != id {
			t.Errorf("the moved member is %+v, and was %+v", now, id)
		}
		c.awaitVoters(c.mem[1], 3, 0)
		write(t, c.mem[1], "a")
		assertSameDigests(t, c.mem[0], 3)
	})
}

func TestDirectoryOfAnotherCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		one, other := startCluster(t, 1), newClusterOnDisk(t)
		other.network = one.network
		other.grow(2)
		if err := other.mem[1].Close(); err != nil {
			t.Fatal(err)
		}
		s := other.settings(1)
		s.Hosts = one.hosts
		ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
		defer cancel()
		_, err := New(ctx, s)
		if !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), "belongs to cluster") {
			t.Errorf("a directory of another cluster: %v", err)
		}
	})
}

func TestDirectoryInUse(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterOnDisk(t).grow(1)
		ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
		defer cancel()
		if _, err := New(ctx, c.settings(0)); !errors.Is(err, core.ErrRefused) || !errors.Is(err, ErrInUse) {
			t.Errorf("a directory in use: %v", err)
		}
	})
}

func TestMinorityIsUnavailable(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		write(t, c.mem[0], "a")
		c.kill(1)
		c.kill(2)
		waitfor.Success(t, "the leader steps down", func() error {
			if c.mem[0].node.leadership.Load().self {
				return errors.New("it still leads")
			}
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.mem[0].Apply(ctx, []core.Op{{Old: core.Record{Key: "b"}, New: core.Record{State: []byte("b")}}})
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "no leader is known") {
			t.Errorf("a change without a majority: %v", err)
		}
		waitfor.Success(t, "the isolated member refuses reads", func() error {
			if _, err := c.mem[0].Get(t.Context(), core.GetQuery{Keys: []string{"a"}}); err == nil {
				return errors.New("a member that is cut off answers reads for ever")
			}
			return nil
		})
		c.restart(1)
		write(t, c.mem[1], "b")
		assertHasKeys(t, c.mem[0], "a", "b")
	})
}

// TestRecoverAfterQuorumLoss recovers a cluster from a snapshot. The result is a new cluster.
// Clients that saw later commits are refused until the epoch is adopted, and old members cannot
// rejoin with their data.
func TestRecoverAfterQuorumLoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterOnDisk(t).grow(3)
		c.awaitVoters(c.mem[0], 3, 0)
		client := c.client()
		write(t, client, "a")
		var saved bytes.Buffer
		if err := client.SaveSnapshot(t.Context(), &saved); err != nil {
			t.Fatal(err)
		}
		write(t, client, "lost")
		for i := range c.mem {
			c.kill(i)
		}
		file := filepath.Join(c.dir, "saved")
		if err := os.WriteFile(file, saved.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		report, err := Recover(filepath.Join(c.dir, "new"), RecoverOptions{Addr: c.hosts[0], Snapshot: file})
		if err != nil {
			t.Fatal(err)
		}
		s := c.settings(0)
		s.Hosts, s.Dir, s.Listen, s.Advertise = c.hosts[:1], filepath.Join(c.dir, "new"), c.hosts[0], c.hosts[0]
		ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
		defer cancel()
		c.mem[0] = c.open(s)
		assertHasKeys(t, c.mem[0], "a")
		write(t, c.mem[0], "new") // a client without an earlier epoch can write
		if id := c.mem[0].node.disk.Identity(); id.ID != report.ID || id.Cluster != report.Cluster {
			t.Errorf("recovered as %+v, but it is %+v", report, id)
		}
		op := []core.Op{{Old: core.Record{Key: "b"}, New: core.Record{State: []byte("b")}}}
		for range 2 {
			if _, err := client.Apply(ctx, op); !errors.Is(err, core.ErrEpoch) {
				t.Errorf("a client that knew more: %v", err)
			}
		}
		if problem, err := c.mem[0].Rollback(ctx); problem == "" {
			t.Errorf("the rollback is not reported: %v", err)
		}
		if _, err := c.mem[0].Adopt(ctx); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Apply(ctx, op); !errors.Is(err, core.ErrEpoch) {
			t.Errorf("the first change after the adoption: %v", err)
		}
		write(t, client, "b2")
		if problem, err := client.Rollback(ctx); problem != "" || err != nil {
			t.Errorf("rollback after the adoption: %q, %v", problem, err)
		}
		old := c.settings(1)
		old.Hosts = c.hosts[:1]
		if _, err := New(ctx, old); !errors.Is(err, core.ErrRefused) {
			t.Errorf("a member of the old cluster: %v", err)
		}
	})
}

// TestCompactionAndSnapshots checks that a wiped member catches up after the other members have
// taken snapshots.
func TestCompactionAndSnapshots(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterOnDisk(t).grow(3)
		c.awaitVoters(c.mem[0], 3, 0)
		c.kill(2)
		write(t, c.mem[0], "a")
		for i := range 2 {
			assertHasKeys(t, c.mem[i], "a")
			if err := c.mem[i].node.raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
		}
		write(t, c.mem[0], "b")
		c.wipe(2) // so that the member needs the whole state
		c.restart(2)
		assertHasKeys(t, c.mem[2], "a", "b")
		c.awaitVoters(c.mem[0], 3, 0)
		assertSameDigests(t, c.mem[0], 3)
	})
}

func TestSecret(t *testing.T) {
	t.Parallel()
	c := newClusterOverTCP(t)
	c.base.Secret = strings.Repeat("s", minSecretLen)
	s := c.grow(1).clientSettings()
	ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
	defer cancel()
	for _, wrong := range []string{"", strings.Repeat("x", minSecretLen)} {
		s.Secret = wrong
		if _, err := New(ctx, s); !errors.Is(err, core.ErrRefused) {
			t.Errorf("a client with the secret %q: %v", wrong, err)
		}
	}
	s.Secret = c.base.Secret
	client := c.open(s)
	write(t, client, "a")
	assertHasKeys(t, client, "a")
}

func TestClockOffset(t *testing.T) {
	t.Parallel()
	const h, ms = time.Hour, time.Millisecond
	for _, c := range []struct {
		others []time.Duration
		want   time.Duration
	}{
		{nil, 0},
		{[]time.Duration{-h}, 0},                // two clocks cannot show which is wrong
		{[]time.Duration{-h, -h + ms}, -h + ms}, // the local clock is an hour ahead
		{[]time.Duration{h, h - ms}, h - ms},
		{[]time.Duration{h, ms}, 0}, // another clock is an hour ahead
		{[]time.Duration{h, -h}, 0},
		{[]time.Duration{ms, -ms, 2 * ms, h}, 0},
		{[]time.Duration{-h, -h, -h, ms}, -h},
	} {
		if got := clockOffset(c.others); got != c.want {
			t.Errorf("clocks %v ahead: %v, want %v", c.others, got, c.want)
		}
	}
}

// TestConflictingBootstrapHosts checks that startup fails if two members have host lists that begin
// with different hosts. Otherwise each would bootstrap its own cluster.
func TestConflictingBootstrapHosts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
		defer cancel()
		c := newCluster(t)
		addrs := []string{"127.0.0.1:7001", "127.0.0.1:7002"}
		ended := make(chan error, 2)
		for i, own := range addrs {
			s := c.settings(i)
			s.Hosts, s.Listen, s.Advertise = []string{own, addrs[1-i]}, own, own
			go func() {
				_, err := New(ctx, s)
				ended <- err
			}()
		}
		if err := <-ended; !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), "give all members the same host list") {
			t.Errorf("two founders: %v", err)
		}
		cancel()
		<-ended
	})
}
