package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/localport"
	"github.com/belfry-io/belfry/internal/localserver"
	"github.com/belfry-io/belfry/internal/tcpproxy"
)

// raftTarget is an embedded Raft cluster formed by the run's pods. Each member has its own
// directory and port.
type raftTarget struct {
	dir     string
	members *localport.Reservation // the first pods are members, and the rest are clients

	proxies []*tcpproxy.Proxy
	listen  *localport.Reservation // the addresses of the members behind the proxies; nil without proxies
}

// openRaft reserves ports and creates the parent of the members' data directories.
func openRaft(address string, pods int) (target, error) {
	members, err := raftMembers(address, pods)
	if err != nil {
		return nil, err
	}
	ports, err := localport.Reserve(members)
	if err != nil {
		return nil, fmt.Errorf("choose the addresses of the Raft members: %w", err)
	}
	dir, err := os.MkdirTemp("", "belfry-bench-raft-")
	if err != nil {
		ports.Release()
		return nil, fmt.Errorf("cannot create a directory for the Raft members: %w", err)
	}
	return &raftTarget{dir: dir, members: ports}, nil
}

// raftMembers returns the number of pods that are Raft members: all of them for the address "raft",
// and N for "raft:N". It returns 0 for any other address.
func raftMembers(address string, pods int) (int, error) {
	switch {
	case !isEmbedded(address):
		return 0, nil
	case address == "raft":
		return pods, nil
	}
	number := strings.TrimPrefix(address, "raft:")
	n, err := strconv.Atoi(number)
	if err != nil || n < 1 || n > pods {
		return 0, &core.FieldError{Field: "backend", Problem: fmt.Sprintf("%q is not a valid number of Raft members when the pod count is %d", number, pods), Remedy: fmt.Sprintf(`use a value from "raft:1" to "raft:%d"`, pods)}
	}
	return n, nil
}

// address returns the client URL, which lists all members.
func (s *raftTarget) address() string { return "raft://" + strings.Join(s.members.Addrs, ",") }

// pod returns a member URL for the first pods and the client URL for the rest. Members do not leave
// the cluster when they stop, so shutdown needs no quorum for membership changes.
func (s *raftTarget) pod(n int) string {
	if n >= len(s.members.Addrs) {
		return s.address()
	}
	listen := ""
	if s.listen != nil {
		listen = s.listen.Addrs[n]
	}
	return localserver.RaftMemberURL(s.address(), filepath.Join(s.dir, strconv.Itoa(n)), s.members.Addrs[n], listen) + "&leave=false"
}

// addLatency starts a proxy on each advertised address, because clients discover those addresses
// and would bypass any other proxy. The messages between members are therefore delayed too.
func (s *raftTarget) addLatency(ctx context.Context, l tcpproxy.Latency) (err error) {
	if s.listen, err = localport.Reserve(len(s.members.Addrs)); err != nil {
		return fmt.Errorf("choose the listen addresses of the Raft members: %w", err)
	}
	for i, advertised := range s.members.Addrs {
		proxy, err := tcpproxy.Start(ctx, advertised, s.listen.Addrs[i], l)
		if err != nil {
			return err
		}
		s.proxies = append(s.proxies, proxy)
	}
	return nil
}

// voters returns the final number of voters: the largest odd number that does not exceed the member
// count, up to five.
func (s *raftTarget) voters() int { return min((len(s.members.Addrs)-1)/2*2+1, 5) }

// A raftStatusStore is a store that reports its Raft membership.
type raftStatusStore interface {
	Status(ctx context.Context) (raft.Status, error)
}

// settled waits until all members have joined and all expected voters are promoted. With fewer
// voters, commits would be faster than in the requested configuration.
func (s *raftTarget) settled(ctx context.Context, store core.Store) error {
	m, ok := store.(raftStatusStore)
	if !ok {
		return nil
	}
	for {
		status, err := m.Status(ctx)
		voters := 0
		for i := range status.Members {
			if status.Members[i].Voter {
				voters++
			}
		}
		if err == nil && voters >= s.voters() && len(status.Members) >= len(s.members.Addrs) {
			return nil
		}
		if waited := wait(ctx, 50*time.Millisecond); waited != nil {
			return errors.Join(fmt.Errorf("the Raft cluster did not form (found %d of %d members and %d of %d voters): %w", len(status.Members), len(s.members.Addrs), voters, s.voters(), waited), err)
		}
	}
}

// leader returns the number of the leader pod, or -1 if no leader is known.
func (s *raftTarget) leader(ctx context.Context, store core.Store) (int, error) {
	m, ok := store.(raftStatusStore)
	if !ok {
		return -1, nil
	}
	status, err := m.Status(ctx)
	if err != nil {
		return -1, fmt.Errorf("find the leader: %w", err)
	}
	for i := range status.Members {
		if status.Members[i].Leader {
			return slices.Index(s.members.Addrs, status.Members[i].Addr), nil
		}
	}
	return -1, nil
}

func (s *raftTarget) meter() Meter                { return nil }
func (s *raftTarget) clean(context.Context) error { return nil } // close removes the data directories

func (s *raftTarget) close() error {
	for _, proxy := range s.proxies {
		proxy.Close()
	}
	s.listen.Release()
	s.members.Release()
	if err := os.RemoveAll(s.dir); err != nil {
		return fmt.Errorf("cannot remove the directories of the Raft members: %w", err)
	}
	return nil
}
