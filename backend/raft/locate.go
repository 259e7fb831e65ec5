package raft

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A member reports a new address to the leader. If the voters have moved together, they must first
// find each other to elect that leader. See "Members that have moved" in DESIGN.md.

// A moves value maps outdated addresses in the configuration to the members' current addresses.
type moves map[hraft.ServerAddress]hraft.ServerAddress

// A redirectingStream dials the members that have moved at their current addresses.
type redirectingStream struct {
	hraft.StreamLayer

	moved *atomic.Pointer[moves]
}

func (s redirectingStream) Dial(address hraft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if moved := s.moved.Load(); moved != nil {
		address = cmp.Or((*moved)[address], address)
	}
	return s.StreamLayer.Dial(address, timeout)
}

// trackMoves keeps n.moved current until ctx ends. It looks for moved members while there is no
// leader, and afterwards until the configuration has their addresses.
func (n *node) trackMoves(ctx context.Context) {
	var known moves
	for ctxtime.Sleep(ctx, discoveryInterval) {
		if n.hasLeaderContact() && len(known) == 0 {
			continue
		}
		found := n.findMoves(ctx)
		for old, current := range found {
			if known[old] != current {
				n.log.Info("a member has moved", slog.String("old", string(old)), slog.String("new", string(current)))
			}
		}
		known = found
		n.moved.Store(&found)
	}
}

// findMoves asks the listed hosts for their IDs and addresses. It returns no moves if any member runs
// twice, because copies of the directories must not form a second cluster.
func (n *node) findMoves(ctx context.Context) moves {
	self := n.disk.Identity()
	current := map[string]string{self.ID: n.addr} // addresses, by member ID
	for _, s := range n.pollHosts(ctx) {
		if s.Cluster != self.Cluster {
			continue
		}
		if other, seen := current[s.ID]; seen && other != s.Addr {
			return nil
		}
		current[s.ID] = s.Addr
	}

	var (
		found  = moves{}
		pings  sync.WaitGroup
		copied atomic.Bool
	)
	for _, s := range n.servers() {
		id, old := membership.SplitAddr(s.Address)
		addr, responded := current[id]
		if !responded || addr == old {
			continue
		}
		found[s.Address] = membership.JoinAddr(id, addr)
		pings.Go(func() {
			if n.alsoRunsAt(ctx, id, addr, old) {
				copied.Store(true)
			}
		})
	}
	pings.Wait()
	if copied.Load() {
		return nil
	}
	return found
}

// alsoRunsAt reports whether the member id, which advertises the address current, has a second
// process at the address old.
func (n *node) alsoRunsAt(ctx context.Context, id, current, old string) bool {
	p, err := n.pingAddr(ctx, old)
	return err == nil && p.ID == id && p.Addr != current
}
