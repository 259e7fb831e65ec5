package raft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// An adminClient sends administrative requests to a cluster. Both members and remote clients
// implement it.
type adminClient interface {
	// callLeader runs call with the leader's address. It retries while the error is ErrNotSent.
	callLeader(ctx context.Context, call func(ctx context.Context, addr string) error) error

	// candidates returns the member addresses in the order in which to try them.
	candidates() []string

	httpClient() *transport.Client
}

func (r *remoteClient) httpClient() *transport.Client { return r.client }

func (n *node) httpClient() *transport.Client { return n.client }

// callLeader implements adminClient. The request goes over the network even if this member is the
// leader.
func (n *node) callLeader(ctx context.Context, call func(ctx context.Context, addr string) error) error {
	return n.untilSent(ctx, func(l *leadership) error {
		if l.addr == "" {
			return errNoLeader
		}
		return call(ctx, l.addr)
	})
}

func (n *node) candidates() []string {
	others := slices.DeleteFunc(n.knownHosts(), func(host string) bool { return host == n.addr })
	return append([]string{n.addr}, others...)
}

// postToLeader sends an administrative request to the leader. The request may be sent twice, which
// is safe because all administrative operations are idempotent.
func postToLeader[Q, A any](ctx context.Context, s *Store, op, path string, q Q, a *A) error {
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	defer done()
	err = s.impl.callLeader(ctx, func(ctx context.Context, addr string) error {
		return classifyWriteError(s.impl.httpClient().PostJSON(ctx, addr, path, q, a))
	})
	if err != nil {
		return fmt.Errorf("%s: %w", op, unwrapResponseError(err))
	}
	return nil
}

// unwrapResponseError converts a "refused" or "invalid" response to the matching core error. It
// returns other errors unchanged.
func unwrapResponseError(err error) error {
	respErr, ok := errors.AsType[*transport.ResponseError](err)
	if !ok {
		return err
	}
	switch respErr.Code {
	case codeRefused:
		return fmt.Errorf("%w: %s", core.ErrRefused, strings.TrimPrefix(respErr.Message, core.ErrRefused.Error()+": "))
	case codeInvalid:
		return fmt.Errorf("%w: %s", core.ErrInvalid, respErr.Message)
	}
	return err
}

// Status returns the leader's view of the cluster. If the leader is unknown or unreachable, Status
// returns the view of the first member that responds.
func (s *Store) Status(ctx context.Context) (Status, error) {
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return Status{}, fmt.Errorf("status: %w", err)
	}
	defer done()
	var errs []error
	tried := map[string]bool{}
	for _, host := range s.impl.candidates() {
		if tried[host] {
			continue
		}
		tried[host] = true
		got, err := fetchStatus(ctx, s.impl.httpClient(), host)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", host, err))
			continue
		}
		if leader := got.leaderAddr(); leader != "" && leader != got.Addr {
			if best, err := fetchStatus(ctx, s.impl.httpClient(), leader); err == nil {
				return best, nil
			}
		}
		return got, nil
	}
	return Status{}, fmt.Errorf("status: no member is reachable: %w", errors.Join(errs...))
}

// fetchStatus requests the status of the member at addr.
func fetchStatus(ctx context.Context, c *transport.Client, addr string) (Status, error) {
	var got Status
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	err := c.GetJSON(ctx, addr, pathStatus, &got)
	return got, err
}

// leaderAddr returns the leader's address, or "" if the reporting member knows of no leader.
func (s *Status) leaderAddr() string {
	for _, m := range s.Members {
		if m.Leader {
			return m.Addr
		}
	}
	return ""
}

// status returns this member's view of the cluster.
func (n *node) status() Status {
	own := n.disk.Identity()
	st := Status{ID: own.ID, Addr: n.addr, Cluster: own.Cluster, Role: "joining", Founder: n.bootstrapHost(), Wall: n.wallNow().UTC()}
	if !n.running() {
		if empty, err := n.disk.IsEmpty(); err == nil && empty {
			st.Cluster = "" // the cluster ID is saved, but bootstrapping or joining has not finished
		}
		return st
	}
	l := n.leadership.Load()
	st.Role, st.Leader, st.Term = role(n.raft.State()), l.id, n.raft.CurrentTerm()
	st.Commit, st.Applied, st.LogSize = n.raft.CommitIndex(), n.raft.AppliedIndex(), n.disk.LogBytes()
	st.LogLimit = n.disk.SnapshotThreshold()
	st.DiskSize, st.DiskFree = n.disk.Capacity()
	_, at := n.fsm.Identity()
	st.Epoch, st.Now, st.Records = at.Epoch, table.Time(n.fsm.Clock()), n.fsm.RecordCount()
	st.MemoryUsed = n.fsm.Size()
	if l.self {
		st.MemoryQuota = n.quota.cluster.Load()
	}
	st.RolledBack = n.rolledBack(at.Epoch)
	for _, s := range n.servers() {
		st.Members = append(st.Members, n.member(s, l))
	}
	st.Absent = absentHosts(n.settings.Hosts, n.addr, st.Members)
	return st
}

// absentHosts returns the value of [Status.Absent]. A list that lacks the member's own address may name the
// members in another way, so it says nothing about who is absent.
func absentHosts(hosts []string, own string, members []Member) []string {
	if !isListed(hosts, own) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
		return slices.ContainsFunc(members, func(m Member) bool { return m.Addr == host })
	})
}

// bootstrapHost returns the host that may bootstrap the cluster, which is the first in the host
// list.
func (n *node) bootstrapHost() string {
	if len(n.settings.Hosts) == 0 {
		return n.addr
	}
	return n.settings.Hosts[0]
}

// role returns the name of a Raft state for [Status.Role].
func role(s hraft.RaftState) string {
	switch s {
	case hraft.Leader:
		return "leader"
	case hraft.Candidate:
		return "candidate"
	case hraft.Follower:
		return "follower"
	case hraft.Shutdown:
	}
	return "stopped"
}

// member returns this node's view of the member s.
func (n *node) member(s hraft.Server, l *leadership) Member {
	m := Member{ID: string(s.ID), Addr: addrOf(s), Voter: s.Suffrage == hraft.Voter, Leader: string(s.ID) == l.id}
	switch {
	case s.ID == n.id():
		m.Applied = n.raft.AppliedIndex()
		m.MemoryQuota = n.ownLimits().effective(n.quota.quorumRoom.Load())
	case l.self:
		n.peers.mu.Lock()
		defer n.peers.mu.Unlock()
		p := n.peers.get(m.ID)
		m.Applied = p.ping.Applied
		m.MemoryQuota = p.ping.limits().effective(n.quota.quorumRoom.Load())
		m.Skew = p.skew
		m.Silent = p.silentFor(time.Now())
		m.Stalled = p.replication.stalled
	default:
		m.Unknown = true // only the leader pings the other members
	}
	return m
}

// Transfer transfers leadership to the voter with the given ID. If the ID is empty, the current
// leader chooses another voter. Transfer returns [core.ErrInvalid] if a non-empty ID does not
// belong to a voter. It fails without a change of leader if the voter is unreachable or lagging.
func (s *Store) Transfer(ctx context.Context, id string) error {
	return postToLeader(ctx, s, "transfer", pathTransfer, transferRequest{ID: id}, &emptyResponse{})
}

// Remove removes a member from the cluster. Stop the member's pod first, because a running member
// rejoins automatically. Removing an unknown member is not an error.
//
// Remove returns [core.ErrRefused] unless a majority of the remaining voters are reachable.
func (s *Store) Remove(ctx context.Context, id string) error {
	return postToLeader(ctx, s, "remove "+id, pathRemove, removeRequest{ID: id}, &emptyResponse{})
}

type verifyRequest struct{}

type verifyResponse struct {
	Index uint64 `json:"index"`
}

// writeVerify appends a log entry that makes every member hash its state at the same index.
func (n *node) writeVerify(ctx context.Context, _ verifyRequest) (verifyResponse, error) {
	a, err := n.propose(ctx, codec.KindVerify, nil)
	if err != nil {
		return verifyResponse{}, err
	}
	return verifyResponse{Index: a.Position.Index}, a.Err
}

// digest returns the latest state hash that this member computed.
func (n *node) digest() Digest {
	d := Digest{ID: string(n.id()), Addr: n.addr}
	d.Index, d.Hash = n.fsm.LatestHash()
	return d
}

// Verify asks all members to hash their state at the same log index. It returns one [Digest] per
// member. Two members have diverged if their digests have the same index but different hashes.
//
// If a member does not respond before ctx is done, the Error field of its digest is set.
func (s *Store) Verify(ctx context.Context) ([]Digest, error) {
	var at verifyResponse
	if err := postToLeader(ctx, s, "verify", pathVerify, verifyRequest{}, &at); err != nil {
		return nil, err
	}
	status, err := s.Status(ctx)
	if err != nil {
		return nil, err
	}
	digests := make([]Digest, len(status.Members))
	var wg sync.WaitGroup
	for i, m := range status.Members {
		wg.Go(func() { digests[i] = s.digestOf(ctx, m, at.Index) })
	}
	wg.Wait()
	return digests, nil
}

// digestOf polls m until it reports a hash at index or later, or until ctx ends.
func (s *Store) digestOf(ctx context.Context, m Member, index uint64) Digest {
	for {
		var d Digest
		call, cancel := context.WithTimeout(ctx, statusTimeout)
		err := s.impl.httpClient().GetJSON(call, m.Addr, pathDigest, &d)
		cancel()
		if err == nil && d.Index >= index {
			return d
		}
		if !ctxtime.Sleep(ctx, 20*time.Millisecond) {
			d = Digest{ID: m.ID, Addr: m.Addr, Error: "the member has not applied the verification entry yet"}
			if err != nil {
				d.Error = err.Error()
			}
			return d
		}
	}
}

// SaveSnapshot writes a snapshot of one member's current state to w. [Recover] can restore the
// snapshot.
func (s *Store) SaveSnapshot(ctx context.Context, w io.Writer) error {
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	defer done()
	var errs []error
	for _, host := range s.impl.candidates() {
		in, err := s.impl.httpClient().Stream(ctx, host, pathSnapshot)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", host, err))
			continue
		}
		_, err = io.Copy(w, in)
		if err = errors.Join(err, in.Close()); err != nil {
			return fmt.Errorf("snapshot from %s: %w", host, err)
		}
		return nil
	}
	return fmt.Errorf("snapshot: no member is reachable: %w", errors.Join(errs...))
}
