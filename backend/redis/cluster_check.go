package redis

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/core"
)

// maxClockSkew is the largest difference between node clocks that Check accepts without a finding.
// When the node with the reference clock fails over, jobs can start early by the amount of the
// skew.
const maxClockSkew = 500 * time.Millisecond

// allFindings returns the findings for each server and, in a cluster, the findings for the cluster
// as a whole.
func (s *Store) allFindings(ctx context.Context, all []serverInfo) []core.Finding {
	var found remote.Findings
	for _, f := range all {
		found = append(found, withNodePrefix(f.node, serverFindings(f))...)
	}
	found = append(found, s.authFindings(ctx)...)
	if !s.layout.cluster {
		return found
	}
	for _, f := range all {
		found = append(found, withNodePrefix(f.node, clusterFindings(f))...)
	}
	found = append(found, s.replicaFindings(ctx)...)
	return append(found, s.clockFindings(ctx)...)
}

// withNodePrefix prefixes the problem text of each finding with the node's address.
func withNodePrefix(node string, found []core.Finding) []core.Finding {
	if node == "" {
		return found
	}
	for i := range found {
		found[i].Problem = node + ": " + found[i].Problem
	}
	return found
}

// nodeError prefixes err with the node's address if the server is part of a cluster.
func nodeError(f serverInfo, err error) error {
	if err == nil || f.node == "" {
		return err
	}
	return fmt.Errorf("node %s: %w", f.node, err)
}

// clusterFindings reports how the failure of a primary would affect the cluster.
func clusterFindings(f serverInfo) []core.Finding {
	var found remote.Findings
	if f.info["connected_slaves"] == "0" {
		found.Add("replicas", "the primary has no replica, so its jobs do not run while it is down, and by default the whole cluster rejects commands",
			"add a replica with redis-cli --cluster add-node ... --cluster-slave")
	}
	if f.config["cluster-require-full-coverage"] == "no" {
		found.Add("cluster-require-full-coverage", "with the value no, some jobs keep running while slots have no node, but reads across all jobs fail",
			"run CONFIG SET cluster-require-full-coverage yes, unless you want partial availability")
	}
	return found
}

// replicaFindings checks the cluster's replicas. CLUSTER SLOTS omits nodes that are marked as
// failed, so those are read afterwards with CLUSTER NODES. This order ensures that a replica that
// fails between the two commands is still listed.
func (s *Store) replicaFindings(ctx context.Context) []core.Finding {
	for _, n := range s.current().nodes {
		c, err := s.readTopology(ctx, n.addr)
		if err != nil {
			continue
		}
		failed, err := s.failedNodes(ctx, n.addr)
		if err != nil && !commandUnavailable(err) {
			continue
		}
		var found remote.Findings
		if err != nil {
			found.Add("CLUSTER NODES", "the Redis user is not allowed to run this command, so failed nodes cannot be reported",
				"allow the command (ACL SETUSER ... +cluster|nodes), or check the cluster manually")
		}
		for _, addr := range c.replicas {
			found = append(found, withNodePrefix(addr, s.checkReplica(ctx, addr))...)
		}
		for _, f := range failed {
			if !slices.Contains(c.replicas, f.addr) {
				found = append(found, withNodePrefix(f.addr, f.findings())...)
			}
		}
		return found
	}
	return nil
}

// checkReplica reports the problems that a replica would have after being promoted to primary.
func (s *Store) checkReplica(ctx context.Context, addr string) []core.Finding {
	var f serverInfo
	_, err := s.probe(ctx, addr, func(ctx context.Context, c *goredis.Client) (err error) {
		f, err = readServerInfo(ctx, c, checkedSettings())
		return err
	})
	if err != nil {
		return []core.Finding{{
			Setting: "replica",
			Problem: "the replica is unreachable: " + err.Error(),
			Remedy:  "start the replica, or remove it with \"redis-cli --cluster del-node\"",
		}}
	}
	f.info["role"] = "" // suppress the finding that the server is a replica
	return serverFindings(f)
}

// A failedNode is a node that a majority of the primaries cannot reach. It is either a replica, or
// a former primary whose replica was promoted.
type failedNode struct{ id, addr string }

func (f failedNode) findings() []core.Finding {
	return []core.Finding{{
		Setting: "replica",
		Problem: "this node cannot take over in a failover, because the cluster has marked it as failed",
		Remedy:  "start the node, or remove it with \"redis-cli --cluster del-node HOST:PORT " + f.id + "\"",
	}}
}

// failedNodes returns the nodes that the node at addr lists as failed.
func (s *Store) failedNodes(ctx context.Context, addr string) ([]failedNode, error) {
	var text string
	_, err := s.probe(ctx, addr, func(ctx context.Context, c *goredis.Client) (err error) {
		text, err = c.ClusterNodes(ctx).Result()
		return err
	})
	return parseFailedNodes(text), err
}

// parseFailedNodes returns the nodes with the "fail" flag in the output of CLUSTER NODES, whose
// lines have the format "id host:port@bus flags ...". It ignores the "fail?" flag, which only means
// that a single node suspects a failure.
func parseFailedNodes(text string) []failedNode {
	var failed []failedNode
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 3 || !slices.Contains(strings.Split(fields[2], ","), "fail") {
			continue
		}
		addr, _, _ := strings.Cut(fields[1], "@")
		if colon := strings.LastIndexByte(addr, ':'); colon > 0 {
			addr = net.JoinHostPort(addr[:colon], addr[colon+1:]) // CLUSTER NODES prints IPv6 hosts without brackets
		}
		failed = append(failed, failedNode{id: fields[0], addr: addr})
	}
	return failed
}

// clockFindings reports nodes whose clock differs from the reference clock by more than
// maxClockSkew.
func (s *Store) clockFindings(ctx context.Context) []core.Finding {
	v := s.current()
	times := make([]time.Time, len(v.nodes))
	begin := time.Now()
	for i, n := range v.nodes {
		if _, err := s.probe(ctx, n.addr, func(ctx context.Context, c *goredis.Client) (err error) {
			asked := time.Now()
			times[i], err = c.Time(ctx).Result()
			times[i] = times[i].Add(-asked.Sub(begin))
			return err
		}); err != nil {
			return nil // unreachable nodes are reported elsewhere
		}
	}
	var found remote.Findings
	for i, n := range v.nodes {
		if d := times[i].Sub(times[*v.at.tag(metaTag)]); d.Abs() > maxClockSkew {
			found.Add("clock", fmt.Sprintf("%s: this node's clock differs by %v from the clock of %s, which the pods use", n.addr, d.Round(time.Millisecond), v.of(metaTag).addr),
				"run NTP (for example chrony) on all nodes; otherwise the pods' time jumps when the node whose clock they use fails")
		}
	}
	return found
}
