package proctest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const (
	clusterSlots   = 16384
	clusterNodes   = 3               // number of primaries
	clusterTimeout = 3 * time.Second // value of cluster-node-timeout while the cluster detects failures
)

// A Cluster is a Redis Cluster for one test. It has three primaries with a third of the slots each,
// and optionally one replica per primary. Its methods fail the test on errors and must be called
// from the test's goroutine.
//
// The nodes ignore failures until [Cluster.DetectFailures] or [Cluster.Promoted] is called, so that
// a stalled machine does not take the cluster down or cause a failover.
type Cluster struct {
	Primaries []*Redis
	Replicas  []*Redis // Replicas[i] replicates Primaries[i]; empty without replicas

	t testing.TB
}

// StartCluster starts a Redis Cluster and returns when all nodes report that it is up. It requires
// Redis 7 or newer. The args are passed to every redis-server. Like [StartRedis], it skips or fails
// the test if redis-server is not installed.
func StartCluster(t testing.TB, args ...string) *Cluster {
	t.Helper()
	return startCluster(t, make([]*Host, clusterNodes), args)
}

// StartReplicatedCluster is like [StartCluster] but adds a replica to each primary. It returns when
// the replicas are in sync and known to all nodes.
func StartReplicatedCluster(t testing.TB, args ...string) *Cluster {
	t.Helper()
	return startCluster(t, make([]*Host, ReplicatedClusterSize), args)
}

// ReplicatedClusterSize is the number of nodes in a cluster with replicas.
const ReplicatedClusterSize = 2 * clusterNodes

// StartReplicatedClusterOn is like [StartReplicatedCluster] but runs the nodes on the first hosts of
// a network.
func StartReplicatedClusterOn(t testing.TB, w *Network, args ...string) *Cluster {
	t.Helper()
	return startCluster(t, w.Hosts[:ReplicatedClusterSize], args)
}

// startCluster starts one node for each host. A nil host stands for loopback.
func startCluster(t testing.TB, hosts []*Host, args []string) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	for _, h := range hosts[:clusterNodes] {
		c.Primaries = append(c.Primaries, startNode(t, h, args))
	}
	for _, h := range hosts[clusterNodes:] {
		c.Replicas = append(c.Replicas, startNode(t, h, args))
	}
	replicas := len(c.Replicas)
	if replicas > 0 {
		c.DetectFailures() // a short timeout also makes the nodes gossip more often
	}
	host, port := splitAddr(t, c.Primaries[0].Addr)
	bus := c.Primaries[0].busPort()
	for i, r := range c.nodes() {
		c.do(r, "cluster", "set-config-epoch", i+1)
		c.do(r, "cluster", "meet", host, port, bus)
	}
	for i, r := range c.Primaries {
		slots := []any{"cluster", "addslots"}
		for n := i * clusterSlots / clusterNodes; n < (i+1)*clusterSlots/clusterNodes; n++ {
			slots = append(slots, n)
		}
		c.do(r, slots...)
	}
	c.Up()
	for i, r := range c.Replicas {
		c.do(r, "cluster", "replicate", c.id(c.Primaries[i]))
	}
	c.InSync()
	c.waitForReplicas()
	if replicas > 0 {
		c.ignoreFailures()
	}
	return c
}

// startNode starts a cluster node that has not met any other node yet. It picks a free port for the
// cluster bus, because the default (the client port plus 10,000) may be in use or out of range.
func startNode(t testing.TB, h *Host, args []string) *Redis {
	t.Helper()
	_, bus := splitAddr(t, QuietAddr(t))
	return StartRedisOn(t, h, append([]string{
		"--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-config-file", "nodes.conf",
		"--cluster-node-timeout", strconv.FormatInt(steadyTimeout.Milliseconds(), 10), "--cluster-replica-no-failover", "yes",
		"--cluster-replica-validity-factor", "0", "--repl-diskless-sync-delay", "0",
		"--repl-ping-replica-period", "1", // nodes advertise a replica only after it has received data
	}, args...)...)
}

// busPort returns the port of a node's cluster bus.
func (r *Redis) busPort() string { return r.args[slices.Index(r.args, "--cluster-port")+1] }

// URL returns the belfry backend URL of the cluster, with an optional query such as "prefix=a".
func (c *Cluster) URL(query string) string {
	var addrs []string
	for _, r := range c.Primaries {
		addrs = append(addrs, r.Addr)
	}
	u := "redis+cluster://" + strings.Join(addrs, ",")
	if query != "" {
		u += "?" + query
	}
	return u
}

// Up waits until every running node reports that all slots are served.
func (c *Cluster) Up() {
	c.t.Helper()
	ctx := c.t.Context()
	waitfor.Success(c.t, "the cluster is up", func() error {
		for _, r := range c.nodes() {
			if !r.Running() {
				continue
			}
			text, err := ask(ctx, r, "cluster", "info").Text()
			if err != nil {
				return err
			}
			if !strings.Contains(text, "cluster_state:ok") || !strings.Contains(text, fmt.Sprintf("cluster_known_nodes:%d\r", len(c.nodes()))) {
				return fmt.Errorf("node %s: %s", r.Addr, text)
			}
		}
		return nil
	})
}

// InSync waits until every replica has caught up with its primary.
func (c *Cluster) InSync() {
	c.t.Helper()
	ctx := c.t.Context()
	waitfor.Success(c.t, "the replicas are in sync", func() error {
		for i, r := range c.Replicas {
			text, err := ask(ctx, r, "info", "replication").Text()
			if err != nil {
				return err
			}
			if !strings.Contains(text, "master_link_status:up") {
				return fmt.Errorf("replica %d: %s", i, text)
			}
			theirs, err := ask(ctx, c.Primaries[i], "info", "replication").Text()
			if err != nil {
				return err
			}
			if offset(text) != offset(theirs) {
				return fmt.Errorf("replica %d is at %s, its primary at %s", i, offset(text), offset(theirs))
			}
		}
		return nil
	})
}

// waitForReplicas waits until every node advertises every replica. Nodes learn of replicas through
// gossip, which takes a second or two.
func (c *Cluster) waitForReplicas() {
	c.t.Helper()
	ctx := c.t.Context()
	waitfor.Success(c.t, "every node knows the replicas", func() error {
		for _, r := range c.nodes() {
			known, err := replicasKnown(ctx, r)
			if err != nil {
				return err
			}
			if known != len(c.Replicas) {
				return fmt.Errorf("node %s knows %d of %d", r.Addr, known, len(c.Replicas))
			}
		}
		return nil
	})
}

// replicasKnown returns the number of replicas that a node advertises to clients.
func replicasKnown(ctx context.Context, r *Redis) (int, error) {
	client := connect(r)
	defer client.Close()                             //nolint:errcheck // the connection served a single command
	ranges, err := client.ClusterSlots(ctx).Result() //nolint:staticcheck // belfry uses this command because Redis 6.2 has no CLUSTER SHARDS
	known := 0
	for _, s := range ranges {
		known += len(s.Nodes) - 1
	}
	return known, err
}

// offset returns the replication offset from the output of INFO.
func offset(info string) string {
	for line := range strings.Lines(info) {
		if n, ok := strings.CutPrefix(strings.TrimSpace(line), "master_repl_offset:"); ok {
			return n
		}
	}
	return "no offset"
}

// DetectFailures makes the running nodes consider a node failed after a few seconds of silence.
func (c *Cluster) DetectFailures() {
	c.t.Helper()
	c.setNodeTimeout(clusterTimeout)
}

// ignoreFailures waits until the cluster is up and then undoes DetectFailures.
func (c *Cluster) ignoreFailures() {
	c.t.Helper()
	c.Up()
	c.setNodeTimeout(steadyTimeout)
}

func (c *Cluster) setNodeTimeout(d time.Duration) {
	c.t.Helper()
	for _, r := range c.nodes() {
		if r.Running() && !r.Paused {
			c.do(r, "config", "set", "cluster-node-timeout", d.Milliseconds())
		}
	}
}

// Promoted lets replica n replace its failed primary. It waits until the replica has become a
// primary and the cluster is up again.
func (c *Cluster) Promoted(n int) {
	c.t.Helper()
	c.do(c.Replicas[n], "config", "set", "cluster-replica-no-failover", "no")
	c.DetectFailures()
	ctx := c.t.Context()
	waitfor.Success(c.t, "the replica is promoted", func() error {
		text, err := ask(ctx, c.Replicas[n], "info", "replication").Text()
		if err == nil && !strings.Contains(text, "role:master") {
			err = errors.New(text)
		}
		return err
	})
	c.ignoreFailures()
}

// Migrate moves a slot from one node to another, key by key, as redis-cli --cluster reshard does.
// If between is not nil, Migrate calls it after each step.
func (c *Cluster) Migrate(slot int, from, to *Redis, between func()) {
	c.t.Helper()
	step := func(r *Redis, args ...any) {
		c.t.Helper()
		c.do(r, args...)
		if between != nil {
			between()
		}
	}
	step(to, "cluster", "setslot", slot, "importing", c.id(from))
	step(from, "cluster", "setslot", slot, "migrating", c.id(to))
	host, port := splitAddr(c.t, to.Addr)
	for {
		keys, err := ask(c.t.Context(), from, "cluster", "getkeysinslot", slot, 3).StringSlice()
		if err != nil {
			c.t.Fatalf("keys of slot %d: %v", slot, err)
		}
		if len(keys) == 0 {
			break
		}
		for _, key := range keys {
			step(from, "migrate", host, port, key, 0, waitfor.Limit.Milliseconds())
		}
	}
	for _, r := range []*Redis{to, from} {
		step(r, "cluster", "setslot", slot, "node", c.id(to))
	}
}

// MigrateFirst is like [Cluster.Migrate], but it moves key first and calls then before it moves the
// other keys.
func (c *Cluster) MigrateFirst(slot int, from, to *Redis, key string, then func()) {
	c.t.Helper()
	host, port := splitAddr(c.t, to.Addr)
	c.do(to, "cluster", "setslot", slot, "importing", c.id(from))
	c.do(from, "cluster", "setslot", slot, "migrating", c.id(to))
	c.do(from, "migrate", host, port, key, 0, waitfor.Limit.Milliseconds())
	then()
	c.Migrate(slot, from, to, nil)
}

func (c *Cluster) nodes() []*Redis { return slices.Concat(c.Primaries, c.Replicas) }

func (c *Cluster) id(r *Redis) string {
	c.t.Helper()
	id, err := ask(c.t.Context(), r, "cluster", "myid").Text()
	if err != nil {
		c.t.Fatalf("id of %s: %v", r.Addr, err)
	}
	return id
}

// do runs a command that must succeed.
func (c *Cluster) do(r *Redis, args ...any) {
	c.t.Helper()
	if err := ask(c.t.Context(), r, args...).Err(); err != nil {
		c.t.Fatalf("%v on %s: %v", args[:min(4, len(args))], r.Addr, err)
	}
}

// ask runs one command on a new connection.
func ask(ctx context.Context, r *Redis, args ...any) *goredis.Cmd {
	client := connect(r)
	defer client.Close() //nolint:errcheck // the connection served a single command
	return client.Do(ctx, args...)
}

func connect(r *Redis) *goredis.Client {
	return goredis.NewClient(&goredis.Options{
		Addr: r.Addr, DisableIdentity: true, Protocol: 2, MaxRetries: -1, DialTimeout: waitfor.Limit, ReadTimeout: waitfor.Limit,
	})
}
