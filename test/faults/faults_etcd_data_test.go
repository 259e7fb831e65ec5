package faults_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// administer calls f with an etcd client that has full permissions, and fails the test if f fails.
func (s *testEnv) administer(what string, f func(context.Context, *clientv3.Client) error) {
	s.t.Helper()
	if err := s.cluster.Ask(f); err != nil {
		s.t.Errorf("%s: %v", what, err)
	}
}

// spaceFaults returns faults that exceed etcd's quota or compact its history while pods are
// watching.
func spaceFaults() []fault {
	return []fault{
		{
			name: "quota exceeded, 6s", description: "Another client fills the database to its quota. The test then deletes that data, compacts, defragments and clears the alarm.",
			realBinary: true, duration: 10 * time.Second, pods: fourPods(), etcd: &etcdNeeds{args: []string{"--quota-backend-bytes", "33554432"}},
			inject: func(s *testEnv) {
				s.administer("fill the database", fill)
				<-time.After(6 * time.Second)
				s.awaitOutput("database space exceeded")
				s.administer("free space", s.makeRoom)
			},
		},
		{
			name: "compaction during watches", description: "The pods' connections are reset for 2 s, and all history is compacted every 50 ms for 5 s.", realBinary: true,
			duration: 6 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) {
				s.network(proctest.Cut, proctest.Cut)
				s.administer("compact", compact(2*time.Second))
				s.network(proctest.Pass, proctest.Pass)
				s.administer("compact", compact(3*time.Second))
			},
		},
	}
}

// junk is the prefix of the keys that fill the database.
const junk = "junk/"

// fill writes junk keys until etcd reports that it is out of space.
func fill(ctx context.Context, c *clientv3.Client) error {
	const size = 1 << 20
	for i := 0; ; i++ {
		_, err := c.Put(ctx, fmt.Sprint(junk, i), strings.Repeat("x", size))
		if errors.Is(err, rpctypes.ErrNoSpace) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// makeRoom recovers from an exceeded quota as an administrator would. It deletes the junk keys,
// compacts, defragments and clears the alarm.
func (s *testEnv) makeRoom(ctx context.Context, c *clientv3.Client) error {
	gone, err := c.Delete(ctx, junk, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	if gone.Deleted == 0 {
		return errors.New("there was no junk")
	}
	if _, err := c.Compact(ctx, gone.Header.GetRevision(), clientv3.WithCompactPhysical()); err != nil {
		return err
	}
	for _, m := range s.cluster.Members {
		if _, err := c.Defragment(ctx, m.Addr); err != nil {
			return err
		}
	}
	_, err = c.AlarmDisarm(ctx, &clientv3.AlarmMember{})
	return err
}

// compact returns a function that compacts all history every 50 ms for the duration d.
func compact(d time.Duration) func(context.Context, *clientv3.Client) error {
	return func(ctx context.Context, c *clientv3.Client) error {
		tick := time.NewTicker(50 * time.Millisecond)
		defer tick.Stop()
		for end := time.Now().Add(d); time.Now().Before(end); <-tick.C {
			now, err := c.Get(ctx, junk)
			if err != nil {
				return err
			}
			if _, err := c.Compact(ctx, now.Header.GetRevision()); err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
				return err
			}
		}
		return nil
	}
}

// leaseFaults returns a fault that revokes the leases behind the pods' sessions.
func leaseFaults() []fault {
	long := []string{"--least", "300ms", "--most", "600ms"}
	return []fault{{
		name: "leases revoked", description: "All leases are revoked while the pods are running, and again 2 s later.", sessionsExpire: true, duration: 3 * time.Second, pods: [][]string{long, long, long, long},
		inject: func(s *testEnv) {
			before := s.executions()
			s.administer("revoke leases", revoke)
			<-time.After(2 * time.Second)
			s.awaitNewSessions(before, s.pods...)
			s.administer("revoke leases", revoke)
		},
	}}
}

// revoke revokes all leases.
func revoke(ctx context.Context, c *clientv3.Client) error {
	all, err := c.Leases(ctx)
	if err != nil {
		return err
	}
	if len(all.Leases) == 0 {
		return errors.New("there are no leases")
	}
	for _, l := range all.Leases {
		if _, err := c.Revoke(ctx, l.ID); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
	}
	return nil
}
