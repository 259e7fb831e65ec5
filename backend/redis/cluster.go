package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// probeTimeout limits how long a probe waits for one node. It is short because another node can
// usually be tried.
const probeTimeout = time.Second

// A topology is the part of a cluster's slot map that covers belfry's hash tags, as reported by one
// node.
type topology struct {
	addrs    []string          // primaries that own belfry's hash tags
	at       tagOwners         // index in addrs of the owner of each tag
	replicas []string          // replicas of those primaries
	servers  map[string]server // identity of the server at each address, where known
}

// refreshCandidates returns the addresses to query for the topology, best first. The order is:
// targets of MOVED redirections, nodes that did not fail, configured addresses, and finally nodes
// that failed.
func (s *Store) refreshCandidates(v *view, failed []failure) []string {
	var first, good, bad []string
	for _, f := range failed {
		if to, ok := redirection(f.err, "MOVED", f.node.addr); ok {
			first = append(first, to)
		} else {
			bad = append(bad, f.node.addr)
		}
	}
	for _, n := range v.nodes {
		if !slices.Contains(bad, n.addr) {
			good = append(good, n.addr)
		}
	}
	return appendNew(nil, slices.Concat(first, good, s.settings.Cluster, bad)...)
}

// loadTopology replaces v with a view built from the first address in addrs that returns a valid
// topology. It does nothing if another goroutine has already replaced v.
func (s *Store) loadTopology(ctx context.Context, v *view, addrs []string) error {
	select {
	case s.topologyLock <- struct{}{}:
		defer func() { <-s.topologyLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.current() != v {
		return nil
	}
	c, err := run(ctx, s, func(ctx context.Context) (*topology, error) {
		var errs []error
		for _, addr := range addrs {
			c, err := s.readTopology(ctx, addr)
			if err == nil {
				s.identifyNewNodes(ctx, v, c)
				return c, nil
			}
			errs = append(errs, fmt.Errorf("node %s: %w", addr, err))
		}
		return nil, errors.Join(errs...)
	})
	if err == nil {
		s.replaceView(v, c)
	}
	return err
}

// probe runs fn on a temporary connection to addr and returns the identity of the server at that
// address.
func (s *Store) probe(ctx context.Context, addr string, fn func(context.Context, *goredis.Client) error) (server, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var met server
	o := s.settings.nodeOptions(addr)
	theirs := o.OnConnect
	o.OnConnect = func(ctx context.Context, cn *goredis.Conn) error {
		var err error
		if met, _, err = s.identify(ctx, cn); err == nil && theirs != nil {
			err = theirs(ctx, cn)
		}
		return err
	}
	o.PoolSize, o.MinIdleConns = 1, 0
	c := goredis.NewClient(o)
	defer c.Close() //nolint:errcheck // the client made no writes
	err := fn(ctx, c)
	return met, err
}

// readTopology reads the slot map from one node. It returns an error if the node reports that the
// cluster is down, because that node may be partitioned from the others.
func (s *Store) readTopology(ctx context.Context, addr string) (*topology, error) {
	var ranges []slotRange
	met, err := s.probe(ctx, addr, func(ctx context.Context, c *goredis.Client) error {
		text, err := c.ClusterInfo(ctx).Result()
		if err != nil {
			return clusterError(err)
		}
		if state := parseInfo(text)["cluster_state"]; state != "ok" {
			return fmt.Errorf("the node reports cluster_state:%s", state)
		}
		reply, err := c.Do(ctx, "cluster", "slots").Slice() // Redis 6.2 has no CLUSTER SHARDS
		if err == nil {
			ranges, err = parseSlots(reply, addr)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	c, err := newTopology(ranges)
	if err != nil {
		return nil, err
	}
	c.servers = map[string]server{addr: met}
	return c, nil
}

// clusterError adds a remedy to the error from a server that is not in cluster mode.
func clusterError(err error) error {
	if strings.Contains(err.Error(), "cluster support disabled") {
		return fmt.Errorf("%w: the server is not a Redis Cluster node; use redis:// or rediss://", err)
	}
	return err
}

// newTopology finds the nodes that own belfry's hash tags in a cluster's slot map.
func newTopology(ranges []slotRange) (*topology, error) {
	c := &topology{}
	for tag := metaTag; tag < shards; tag++ {
		slot := slotOf(tag)
		i := slices.IndexFunc(ranges, func(r slotRange) bool { return r.first <= slot && slot <= r.last })
		if i < 0 || len(ranges[i].nodes) == 0 {
			return nil, fmt.Errorf("no node serves slot %d", slot)
		}
		primary := ranges[i].nodes[0]
		c.addrs = appendNew(c.addrs, primary)
		*c.at.tag(tag) = slices.Index(c.addrs, primary)
		c.replicas = appendNew(c.replicas, ranges[i].nodes[1:]...)
	}
	return c, nil
}

// appendNew appends the addresses that are not in list yet.
func appendNew(list []string, addrs ...string) []string {
	for _, addr := range addrs {
		if !slices.Contains(list, addr) {
			list = append(list, addr)
		}
	}
	return list
}

// identifyNewNodes reads the run_id of each node in c that is not in v. Otherwise the view's name
// would change again when those nodes are first used. A node that does not respond is identified on
// first use.
func (s *Store) identifyNewNodes(ctx context.Context, v *view, c *topology) {
	met := make([]server, len(c.addrs))
	var wg sync.WaitGroup
	for i, addr := range c.addrs {
		if _, known := c.servers[addr]; known || v.nodeAt(addr) != nil {
			continue
		}
		wg.Go(func() {
			met[i], _ = s.probe(ctx, addr, func(ctx context.Context, c *goredis.Client) error { return c.Ping(ctx).Err() })
		})
	}
	wg.Wait()
	for i, addr := range c.addrs {
		if met[i].runID != "" {
			c.servers[addr] = met[i]
		}
	}
}

// replaceView replaces v with a view of the topology c, unless nothing has changed. It keeps the
// connection pools of servers that appear in both.
func (s *Store) replaceView(v *view, c *topology) {
	s.mu.Lock()
	if s.closed || s.view != v {
		s.mu.Unlock()
		return
	}
	nodes := make([]*nodePool, len(c.addrs))
	for i, addr := range c.addrs {
		srv, known := c.servers[addr]
		if old := v.nodeAt(addr); old != nil && (!known || srv == old.server) {
			nodes[i] = old
		} else {
			nodes[i] = s.newNodePool(addr, srv)
		}
	}
	if !slices.Equal(nodes, v.nodes) || c.at != v.at {
		s.view = newView(nodes, c.at)
	}
	s.mu.Unlock()
	for _, old := range v.nodes {
		if !slices.Contains(nodes, old) {
			closePool(old)
		}
	}
}
