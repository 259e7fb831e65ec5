package redis

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// tagOwners maps each hash tag to the index of the node that owns it. The first element is for
// {meta}, and the rest are for the shards.
type tagOwners [1 + shards]int

func (n *tagOwners) tag(tag int) *int { return &n[1+tag] }

// A view is a client's routing table. It maps each hash tag to the server process that owns it. A
// single server owns all tags. A view is immutable, and is replaced when the topology changes.
type view struct {
	nodes []*nodePool
	at    tagOwners

	// name is reported as Applied.Server. It changes whenever one of the server processes changes.
	// It is empty before the first connection.
	name string
}

// newView returns a view whose name is derived from the run_ids of the nodes. The name does not
// depend on which node owns which tag, because migrating a slot does not change its data.
func newView(nodes []*nodePool, at tagOwners) *view {
	v := &view{nodes: nodes, at: at}
	if len(nodes) == 1 {
		v.name = nodes[0].server.runID
		return v
	}
	ids := make([]string, len(nodes))
	for i, n := range nodes {
		ids[i] = n.server.runID
	}
	slices.Sort(ids)
	sum := sha256.Sum256([]byte(strings.Join(ids, " ")))
	v.name = hex.EncodeToString(sum[:20]) // same length as a run_id
	return v
}

// of returns the node that owns a hash tag.
func (v *view) of(tag int) *nodePool { return v.nodes[*v.at.tag(tag)] }

// nodeAt returns the node with the given address, or nil.
func (v *view) nodeAt(addr string) *nodePool {
	if i := slices.IndexFunc(v.nodes, func(n *nodePool) bool { return n.addr == addr }); i >= 0 {
		return v.nodes[i]
	}
	return nil
}

// current returns the view in use.
func (s *Store) current() *view {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view
}

// replaceNode replaces pool with a new pool for the server process now found at the same address.
// It does nothing if another goroutine has already replaced the pool.
func (s *Store) replaceNode(pool *nodePool, to server) {
	s.mu.Lock()
	v := s.view
	i := slices.Index(v.nodes, pool)
	if s.closed || i < 0 {
		s.mu.Unlock()
		return
	}
	nodes := slices.Clone(v.nodes)
	nodes[i] = s.newNodePool(pool.addr, to)
	s.view = newView(nodes, v.at)
	s.mu.Unlock()
	closePool(pool)
}

// closePool closes the connections of a pool that has been replaced. Commands in flight on them
// fail without a response.
func closePool(pool *nodePool) {
	_ = pool.close() // errors from discarded connections do not matter
}
