package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A joinRequest asks the leader to add a member, or to update the member's address.
type joinRequest struct {
	ID       string `json:"id"`
	Addr     string `json:"addr"`
	Cluster  string `json:"cluster"`
	NonVoter bool   `json:"nonVoter"`
}

// emptyResponse is the body of a successful response that has no result.
type emptyResponse struct{}

// keepJoined sends a join request whenever this member is missing from the configuration or is
// listed at another address. It also does so after a long time without leader contact, because the
// leader may have removed the member as dead.
func (n *node) keepJoined(ctx context.Context) {
	interval := 50 * time.Millisecond                         // poll quickly at first, because the pod is waiting to start
	electionTime := max(3*time.Second, 5*n.settings.Election) // a healthy cluster has a leader within this time
	for lastContact := time.Now(); ctxtime.Sleep(ctx, interval); {
		if n.leaving.Load() {
			return
		}
		if n.inConfiguration() && n.hasLeaderContact() {
			lastContact, interval = time.Now(), discoveryInterval
			continue
		}
		if n.inConfiguration() && time.Since(lastContact) < electionTime {
			continue
		}
		err := n.requestJoin(ctx)
		if err == nil {
			n.joinErr.Store(nil)
		} else if ctx.Err() == nil {
			n.joinErr.Store(&err)
			if !n.inConfiguration() && time.Since(lastContact) > electionTime {
				if missed, ok := n.logLimiter.Allow(); ok {
					n.log.Warn("this member has not joined the cluster yet", slog.Any("error", err), slog.Int("more", missed))
				}
			}
			interval = discoveryInterval
		}
	}
}

// requestJoin sends a join request to each known member in turn, and to any leader that they
// redirect to, until one accepts it. A member that was elected before it could report its new address
// handles the request itself.
//
// The error omits a host that is only recorded in the configuration and cannot be reached, because
// that address may be outdated and is not one that the user can correct.
func (n *node) requestJoin(ctx context.Context) error {
	request := joinRequest{ID: string(n.id()), Addr: n.addr, Cluster: n.disk.Identity().Cluster, NonVoter: n.settings.NonVoter}
	if n.isReadyLeader() {
		call, cancel := context.WithTimeout(ctx, n.settings.Timeout)
		defer cancel()
		_, err := n.handleJoin(call, request)
		return err
	}
	var errs []error
	named := slices.Clone(n.settings.Hosts) // by the user, or by a member as its leader
	tried := map[string]bool{n.addr: true}
	for hosts := n.knownHosts(); len(hosts) > 0; hosts = hosts[1:] {
		if tried[hosts[0]] {
			continue
		}
		tried[hosts[0]] = true
		call, cancel := context.WithTimeout(ctx, n.settings.Timeout)
		err := n.client.PostJSON(call, hosts[0], pathJoin, request, &emptyResponse{})
		cancel()
		response, responded := errors.AsType[*transport.ResponseError](err)
		switch {
		case err == nil:
			return nil
		case responded && response.Leader != "":
			hosts = append(hosts, response.Leader)
			named = append(named, response.Leader)
		}
		if responded || slices.Contains(named, hosts[0]) {
			errs = append(errs, fmt.Errorf("%s: %w", hosts[0], err))
		}
	}
	if len(errs) == 0 {
		return errors.New("no other member responds")
	}
	return errors.Join(errs...)
}

// knownHosts returns the addresses of the leader, the configured hosts and the current members. It
// may contain duplicates.
func (n *node) knownHosts() []string {
	var hosts []string
	if l := n.leadership.Load(); l.addr != "" {
		hosts = append(hosts, l.addr)
	}
	hosts = append(hosts, n.settings.Hosts...)
	for _, s := range n.servers() {
		hosts = append(hosts, addrOf(s))
	}
	return hosts
}

// handleJoin adds a member as a non-voter, or updates its address. The reconcile loop promotes the
// member later. If a new member has the address of another, that one has lost its directory and its
// identity, so it is removed. Existing members can swap their addresses.
func (n *node) handleJoin(ctx context.Context, q joinRequest) (emptyResponse, error) {
	if cluster := n.disk.Identity().Cluster; q.Cluster != cluster {
		return emptyResponse{}, fmt.Errorf("%w: this member belongs to cluster %s, but the joining member at %s belongs to cluster %s", core.ErrRefused, cluster, q.Addr, q.Cluster)
	}
	if q.ID == "" || q.Addr == "" {
		return emptyResponse{}, &core.FieldError{Field: "id, addr", Problem: "a join request needs both a member ID and an address"}
	}
	if err := n.verifyJoiner(ctx, q); err != nil {
		return emptyResponse{}, err
	}
	done, err := n.lockConfig(ctx)
	if err != nil {
		return emptyResponse{}, err
	}
	defer done()
	n.peers.recordJoin(q.ID, q.NonVoter)
	wanted := membership.JoinAddr(q.ID, q.Addr)
	isNew := !n.hasMember(q.ID)
	var present *hraft.Server
	for _, s := range n.servers() {
		switch {
		case string(s.ID) == q.ID:
			present = &s
		case addrOf(s) == q.Addr && isNew:
			n.log.Info("removing a member because a new member has its address", slog.String("removed", string(s.ID)), slog.String("by", q.ID))
			if err := n.removeServer(ctx, s.ID); err != nil {
				return emptyResponse{}, err
			}
		}
	}
	switch {
	case present == nil:
		n.log.Info("member is joining", slog.String("joins", q.ID), slog.String("at", q.Addr))
		err = n.awaitConfigChange(ctx, n.raft.AddNonvoter(hraft.ServerID(q.ID), wanted, 0, enqueueTimeout))
	case present.Address != wanted:
		n.log.Info("member changed its address", slog.String("moved", q.ID), slog.String("to", q.Addr))
		err = n.changeAddress(ctx, present.ID, wanted)
	}
	return emptyResponse{}, err
}

// changeAddress changes a member's address in the configuration, and waits until the change is
// committed. The caller must hold the lock of lockConfig.
//
// Raft accepts no change while an earlier one is uncommitted, and that commit may need a reply that
// is being held back. The change therefore fails after an election timeout, and the member asks again.
func (n *node) changeAddress(ctx context.Context, id hraft.ServerID, addr hraft.ServerAddress) error {
	// The end of ctx does not stop the change, so only a shutdown may release the replies early.
	change := n.transport.ChangeAddress(n.ctx, id, func() hraft.IndexFuture {
		return n.raft.AddNonvoter(id, addr, 0, n.settings.Election) // a voter keeps its vote
	})
	return n.awaitConfigChange(ctx, change)
}

// verifyJoiner checks that a joining member is reachable at the address that it advertises, and is
// not also running elsewhere. A wrong address would evict another member, and a copied directory
// would be counted as the original member.
func (n *node) verifyJoiner(ctx context.Context, q joinRequest) error {
	joiner, err := n.pingAddr(ctx, q.Addr)
	switch {
	case err != nil:
		return fmt.Errorf("the leader cannot reach the joining member at %s: %w; check the \"advertise=\" parameter of the joining member", q.Addr, err)
	case joiner.ID != q.ID:
		return fmt.Errorf("%w: member %s cannot join because its address %s is in use by member %s; set a different \"advertise=\" address for each member", core.ErrRefused, q.ID, q.Addr, joiner.ID)
	}
	for _, s := range n.servers() {
		addr := addrOf(s)
		if string(s.ID) != q.ID || addr == q.Addr {
			continue
		}
		if n.alsoRunsAt(ctx, q.ID, q.Addr, addr) {
			return fmt.Errorf("%w: member %s is running at both %s and %s because its data directory was copied; stop the pod that uses the copy, move the copy aside, and start that pod again",
				core.ErrRefused, q.ID, addr, q.Addr)
		}
	}
	return nil
}

// pingAddr pings the member at addr.
func (n *node) pingAddr(ctx context.Context, addr string) (ping, error) {
	ctx, cancel := context.WithTimeout(ctx, min(statusTimeout, n.settings.Timeout/3)) // must finish before the join request times out
	defer cancel()
	var p ping
	err := n.client.GetJSON(ctx, addr, pathPing, &p)
	return p, err
}

// lockConfig acquires the lock for configuration changes and returns a function that releases it.
// Raft allows only one such change at a time.
func (n *node) lockConfig(ctx context.Context) (done func(), err error) {
	select {
	case n.configLock <- struct{}{}:
		return func() { <-n.configLock }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("another membership change or a leadership transfer is in progress: %w", ctx.Err())
	}
}

// awaitConfigChange waits until a configuration change is committed.
func (n *node) awaitConfigChange(ctx context.Context, f hraft.IndexFuture) error {
	err := n.callRaft(ctx, f.Error)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, hraft.ErrNotLeader):
		return fmt.Errorf("%w: %w", transport.ErrNotSent, err)
	}
	return fmt.Errorf("the change to the cluster membership was not confirmed (%w): %w", core.ErrUncertain, err)
}

// removeServer removes a member from the configuration. It returns [core.ErrRefused] if too few of
// the remaining voters are reachable to commit the change.
func (n *node) removeServer(ctx context.Context, id hraft.ServerID) error {
	var voters, reachable int
	for _, s := range n.servers() {
		if s.Suffrage != hraft.Voter || s.ID == id {
			continue
		}
		voters++
		if s.ID == n.id() || n.peers.isAvailable(string(s.ID)) {
			reachable++
		}
	}
	if reachable <= voters/2 {
		return fmt.Errorf("%w: removing member %s would break the quorum, because only %d of the %d remaining voters are reachable", core.ErrRefused, id, reachable, voters)
	}
	return n.awaitConfigChange(ctx, n.raft.RemoveServer(id, 0, enqueueTimeout))
}
