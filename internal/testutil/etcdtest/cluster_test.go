package etcdtest_test

import (
	"context"
	"crypto/tls"
	"errors"
	"os"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestRelease_EtcdMembers kills, stops, freezes and restarts members while a client uses the cluster.
func TestRelease_EtcdMembers(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3})
	c := e.Client(t)
	etcdPut(t, c, "a")

	first := e.Leader()
	e.Members[first].Kill()
	etcdPut(t, c, "b") // requires a new leader
	second := e.Leader()
	if second == first {
		t.Errorf("member %d leads though it was killed", first)
	}
	e.Members[first].Start()

	e.Members[second].Pause()
	third := e.Leader()
	if third == second {
		t.Errorf("member %d leads though it is frozen", second)
	}
	e.Members[second].Resume()
	e.Healthy()
	e.Members[third].Stop()
	e.Members[third].Start()

	e.Kill()
	e.Start()
	for _, m := range e.Members {
		if got := etcdGet(t, m.Client(t)); got != "b" {
			t.Errorf("member %s has %q, not what was put last", m.Name, got)
		}
	}
}

// TestRelease_EtcdUpgrade starts the oldest etcd version and checks the reported version after each upgrade.
func TestRelease_EtcdUpgrade(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Version: etcdtest.Oldest, NoFsync: true})
	m := e.Members[0]
	for _, want := range []string{"3.5.", "3.6.", "3.7.", "3.7."} {
		s, err := m.Client(t).Status(t.Context(), m.Addr)
		if err != nil {
			t.Fatal(err)
		}
		if s.Version[:4] != want {
			t.Errorf("the server is %s, want %s", s.Version, want)
		}
		m.Stop()
		m.Upgrade()
		m.Start()
	}
}

// TestRelease_EtcdRestore restores a snapshot, first with the same cluster ID and then with a new ID.
func TestRelease_EtcdRestore(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true, Steady: true})
	id := func() (cluster uint64, revision int64) {
		t.Helper()
		r, err := e.Client(t).Get(t.Context(), "k")
		if err != nil {
			t.Fatal(err)
		}
		return r.Header.GetClusterId(), r.Header.GetRevision()
	}
	etcdPut(t, e.Client(t), "old")
	cluster, before := id()
	saved := e.Snapshot()
	etcdPut(t, e.Client(t), "new")

	e.Restore(saved)
	if got := etcdGet(t, e.Client(t)); got != "old" {
		t.Errorf("the value after the restore is %q", got)
	}
	if c, r := id(); c != cluster || r != before {
		t.Errorf("the restored cluster is %x at %d, not %x at %d", c, r, cluster, before)
	}
	e.Restore(saved, "--initial-cluster-token", "another", "--bump-revision", "1000000", "--mark-compacted")
	if c, r := id(); c == cluster || r < 1_000_000 {
		t.Errorf("restored as another, the cluster is %x at %d, and was %x at %d", c, r, cluster, before)
	}
}

// TestRelease_EtcdTLS checks that a cluster with TLS rejects clients without a certificate, and that it
// also works with authentication.
func TestRelease_EtcdTLS(t *testing.T) {
	t.Parallel()
	a := proctest.NewAuthority(t)
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true, Steady: true, Authority: a, ClientCerts: true})
	etcdPut(t, e.Client(t), "a")
	dial := &tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}
	if c, err := dial.DialContext(t.Context(), "tcp", e.Members[0].Addr); err == nil {
		defer c.Close()
		if err := c.SetReadDeadline(time.Now().Add(waitfor.Limit)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a client without a certificate was accepted: %v", err)
		}
	}

	e.Users("secret", etcdtest.User{Name: "bells", Password: "dong", Prefix: "belfry/"})
	etcdPut(t, e.Client(t), "b")
	e.Members[0].Kill()
	e.Members[0].Start()
}

// TestEtcdUsers checks that a user can write only under its prefix and that an anonymous client
// cannot write at all.
func TestEtcdUsers(t *testing.T) {
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	nobody := e.Client(t)
	e.Users("secret", etcdtest.User{Name: "bells", Password: "dong", Prefix: "belfry/"})
	user, err := clientv3.New(clientv3.Config{Endpoints: []string{e.Members[0].Addr}, Username: "bells", Password: "dong", Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer user.Close() //nolint:errcheck // no requests are in flight
	for _, tc := range []struct {
		who  *clientv3.Client
		key  string
		want error
	}{
		{user, "belfry/k", nil},
		{user, "k", rpctypes.ErrPermissionDenied},
		{nobody, "belfry/k", rpctypes.ErrUserEmpty},
		{e.Client(t), "k", nil},
	} {
		if _, err := tc.who.Put(t.Context(), tc.key, "v"); !errors.Is(err, tc.want) {
			t.Errorf("put %s: %v, want %v", tc.key, err, tc.want)
		}
	}
}

// TestRelease_EtcdNetwork partitions the leader and checks that the other members keep serving.
func TestRelease_EtcdNetwork(t *testing.T) {
	t.Parallel()
	w := proctest.StartNetwork(t, 3)
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true, Network: w})
	first := e.Leader()
	w.Cut(proctest.BothWays, first)
	waitfor.Condition(t, "another member leads", func() bool { return e.Leader() != first })
	etcdPut(t, e.Client(t), "a")
	w.Heal()
	e.Healthy()
	if got := etcdGet(t, e.Members[first].Client(t)); got != "a" {
		t.Errorf("the partitioned member has %q", got)
	}
}

// etcdPut writes a value, retrying while the cluster is unavailable.
func etcdPut(t *testing.T, c *clientv3.Client, value string) {
	t.Helper()
	waitfor.Condition(t, "a value is put", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := c.Put(ctx, "k", value)
		return err == nil
	})
}

// etcdGet returns the value that etcdPut wrote last.
func etcdGet(t *testing.T, c *clientv3.Client) string {
	t.Helper()
	var got *clientv3.GetResponse
	waitfor.Success(t, "the value is read", func() (err error) { // a read fails if the leader changes
		ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
		defer cancel()
		got, err = c.Get(ctx, "k")
		return err
	})
	if len(got.Kvs) == 0 {
		return ""
	}
	return string(got.Kvs[0].GetValue())
}
