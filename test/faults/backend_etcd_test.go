package faults_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/backend/etcd"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// etcdNeeds describes the etcd cluster that a fault requires.
type etcdNeeds struct {
	network bool // gives each member and pod its own host, so that it can be partitioned
	version etcdtest.Version
	args    []string // extra flags for the members
}

// etcdMembers is the size of every etcd cluster. In a test network, the members use the first
// hosts.
const etcdMembers = 3

// An etcdBackend is an etcd cluster. The pods reach it either through a test network or through one
// proxy per pod and member.
type etcdBackend struct {
	t       *testing.T
	options string // query string of the backend URL
	cluster *etcdtest.Cluster
	links   [][]*proctest.Proxy // proxies by pod and member; nil if a test network is used
	fabric  *proctest.Network   // hosts of the members, then of the pods; nil if proxies are used
}

func newEtcdBackend(t *testing.T, pods int, needs *etcdNeeds, options string) *etcdBackend {
	t.Helper()
	g := &etcdBackend{t: t, options: options}
	if needs.network {
		g.fabric = proctest.StartNetwork(t, etcdMembers+pods)
	}
	g.cluster = etcdtest.Start(t, etcdtest.Options{Members: etcdMembers, Network: g.fabric, Version: needs.version, Args: needs.args})
	if needs.network {
		return g
	}
	for range pods {
		var links []*proctest.Proxy
		for _, m := range g.cluster.Members {
			links = append(links, proctest.StartProxy(t, m.Addr))
		}
		g.links = append(g.links, links)
	}
	return g
}

func (g *etcdBackend) start(i int, bin, name string, args []string) *proctest.Pod {
	g.t.Helper()
	if g.fabric != nil {
		args = append([]string{"--backend", g.cluster.URL(g.options)}, args...)
		return proctest.StartPodOn(g.t, g.fabric.Hosts[etcdMembers+i], bin, name, args...)
	}
	var addrs []string
	for _, p := range g.links[i] {
		addrs = append(addrs, p.Addr)
	}
	return proctest.StartPod(g.t, bin, name, append([]string{"--backend", "etcd://" + strings.Join(addrs, ",") + "?" + g.options}, args...)...)
}

// proxiesOf returns the proxies between a pod and the members.
func (g *etcdBackend) proxiesOf(pod int) []*proctest.Proxy { return g.links[pod] }

func (g *etcdBackend) open(ctx context.Context) (core.Store, error) {
	return etcd.Open(ctx, g.cluster.URL(g.options))
}

func (g *etcdBackend) outlivesPods() bool { return true }

// earlyTolerance returns how far a pod with a skewed clock may be ahead of the median of the pods'
// clocks, which is the only source of time on etcd.
func (g *etcdBackend) earlyTolerance() time.Duration { return 20 * time.Millisecond }

// health returns an error if a member does not respond or an alarm is raised.
func (g *etcdBackend) health(context.Context) error {
	var wrong []error
	for _, m := range g.cluster.Members {
		wrong = append(wrong, m.Ready(time.Second))
	}
	if err := errors.Join(wrong...); err != nil {
		return err
	}
	return g.cluster.Ask(func(ctx context.Context, c *clientv3.Client) error {
		alarms, err := c.AlarmList(ctx)
		if err == nil && len(alarms.Alarms) > 0 {
			err = fmt.Errorf("there are alarms: %v", alarms.Alarms)
		}
		return err
	})
}

// checkConsistency checks that all members have the same hash at the same revision.
func (g *etcdBackend) checkConsistency() {
	g.t.Helper()
	g.cluster.Healthy() // waits until every member has caught up
	var hashes []*clientv3.HashKVResponse
	read := func(ctx context.Context, c *clientv3.Client) error {
		now, err := c.Get(ctx, "agree")
		if err != nil {
			return err
		}
		hashes = nil
		for _, m := range g.cluster.Members {
			h, err := c.HashKV(ctx, m.Addr, now.Header.GetRevision())
			if err != nil {
				return err
			}
			hashes = append(hashes, h)
		}
		return nil
	}
	waitfor.Success(g.t, "all members have hashed their data", func() error { return g.cluster.Ask(read) })
	if err := compareHashes(hashes); err != nil {
		g.t.Errorf("compare the members: %v", err)
	}
}

// compareHashes returns an error if the members' hashes or compact revisions differ.
func compareHashes(hashes []*clientv3.HashKVResponse) error {
	var wrong []error
	for i, h := range hashes {
		if h.Hash != hashes[0].Hash || h.CompactRevision != hashes[0].CompactRevision {
			wrong = append(wrong, fmt.Errorf("member %d has hash %d at compact revision %d, but member 0 has hash %d at compact revision %d",
				i, h.Hash, h.CompactRevision, hashes[0].Hash, hashes[0].CompactRevision))
		}
	}
	return errors.Join(wrong...)
}

// etcdFollower returns the index of a member that is not the leader.
func (g *etcdBackend) etcdFollower() int { return (g.cluster.Leader() + 1) % etcdMembers }
