//go:build linux

package scale_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/localserver"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// A store is a running backend.
type store struct {
	members []*child // Raft only
	url     string
	client  core.Store
	pids    []int      // the servers
	bytes   func() int // size of one copy of the data
}

func startStore(t *testing.T, c *config) *store {
	t.Helper()
	var s *store
	switch c.backend {
	case "redis":
		r := proctest.StartRedis(t, "--appendonly", "no")
		s = redisStore(r.URL("unsafe=appendonly"), r)
	case "redis-cluster":
		cluster := proctest.StartCluster(t, "--cluster-node-timeout", "15000", "--appendonly", "no")
		s = redisStore(cluster.URL("unsafe=appendonly"), cluster.Primaries...)
	case "etcd":
		s = startEtcd(t)
	case "raft":
		s = startRaft(t, c)
	default:
		t.Fatalf("unknown backend %q; choose redis, redis-cluster, raft or etcd", c.backend)
	}
	var err error
	s.client, err = all.Openers().Open(t.Context(), s.url)
	must(t, err)
	t.Cleanup(func() { _ = s.client.Close() }) // a client has no data to flush
	return s
}

func redisStore(address string, nodes ...*proctest.Redis) *store {
	s := &store{url: address, bytes: func() (sum int) {
		for _, r := range nodes {
			sum += numberAfter(r.Command("INFO memory"), "used_memory:")
		}
		return sum
	}}
	for _, r := range nodes {
		s.pids = append(s.pids, r.Pid())
	}
	return s
}

func startEtcd(t *testing.T) *store {
	t.Helper()
	cluster := etcdtest.Start(t, etcdtest.Options{Args: []string{"--quota-backend-bytes=8589934592"}})
	member := cluster.Members[0]
	return &store{url: cluster.URL(""), pids: []int{member.Pid()}, bytes: func() (size int) {
		must(t, cluster.Ask(func(ctx context.Context, c *clientv3.Client) error {
			status, err := c.Status(ctx, member.Addr)
			if err == nil {
				size = int(status.DbSizeInUse)
			}
			return err
		}))
		return size
	}}
}

// startRaft starts members that only store the data. Pods connect as clients, so they can restart
// quickly, and their memory use excludes the data.
func startRaft(t *testing.T, c *config) *store {
	t.Helper()
	n := c.members
	addrs := make([]string, n)
	for i := range addrs {
		addrs[i] = proctest.QuietAddr(t)
	}
	s := &store{url: "raft://:the-secret-of-a-benchmark-on-loopback@" + strings.Join(addrs, ",")}
	members := make([]*child, n)
	for i, addr := range addrs {
		address := localserver.RaftMemberURL(s.url, filepath.Join(t.TempDir(), "member"), addr, "")
		members[i] = startChild(t, &childConfig{Name: "member " + addr, Profile: filepath.Join(c.dir, fmt.Sprintf("member-%d.pprof", i)), URL: address})
		s.pids = append(s.pids, members[i].Pid())
	}
	for _, m := range members {
		m.ask("heap") // a member responds after it has joined
	}
	s.members = members
	s.bytes = func() int { return members[0].ask("heap") }
	return s
}

// reportStoreMemory reports the highest peak memory of a server so far.
func (b *bench) reportStoreMemory() {
	peak := 0
	for _, pid := range b.store.pids {
		peak = max(peak, peakRSS(pid))
	}
	b.memory("peak RSS of one store server so far", peak, 0)
}
