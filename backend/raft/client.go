package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A remoteClient accesses the cluster without being a member. It sends writes to the leader and
// reads to any member.
type remoteClient struct {
	settings   Settings
	client     *transport.Client
	quorumWait quorumWait

	mu          sync.Mutex
	hosts       []string // configured hosts and the members discovered through them
	leader      string   // address of the leader; empty if unknown
	reader      string   // address of the member that responded last
	cluster     string
	readIndex   uint64 // highest log index that a read has observed
	readIndexAt time.Time
}

// monotonicReadWindow is how long reads must reflect the index that an earlier read observed, even
// on a different member. After this time every readable member has applied that index (see
// maxReadStaleness). The limit also keeps a read-only client from waiting forever after a rollback.
const monotonicReadWindow = time.Second

// newRemoteClient polls the hosts until a member of a cluster responds.
func newRemoteClient(ctx context.Context, s Settings) (*remoteClient, error) {
	sec, err := s.security()
	if err != nil {
		return nil, err
	}
	r := &remoteClient{settings: s, client: transport.NewClient(s.network, sec), hosts: slices.Clone(s.Hosts)}
	var last error // latest error that is more informative than a timeout
	for {
		err := r.discover(ctx)
		if err == nil {
			return r, nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if ctxtime.Sleep(ctx, retryInterval) && !errors.Is(err, core.ErrRefused) {
			continue
		}
		r.client.Close()
		if errors.Is(last, errNoLocalPod) {
			return nil, last
		}
		return nil, fmt.Errorf("no member is reachable: %w", last)
	}
}

// errNoLocalPod is returned when nothing listens on the default local ports. It replaces a list of
// connection errors, one for each port.
var errNoLocalPod = errors.New("no pod is running on this machine; start one with \"belfry pod --backend raft\"")

// discover queries the hosts in turn to learn the leader and the addresses of the other members.
func (r *remoteClient) discover(ctx context.Context) error {
	var errs []error
	listening := false // some host is listening, even if its request failed
	for _, host := range r.candidates() {
		s, err := fetchStatus(ctx, r.client, host)
		switch {
		case err != nil:
			r.deprioritize(host)
			listening = listening || !errors.Is(err, syscall.ECONNREFUSED)
			errs = append(errs, fmt.Errorf("%s: %w", host, err))
			continue
		case s.Cluster == "":
			listening = true
			errs = append(errs, fmt.Errorf("%s: this member has not joined a cluster yet", host))
			continue
		}
		r.updateMembers(host, s)
		if s.Leader == "" { // it may be partitioned or removed, so the next attempt starts elsewhere
			r.deprioritize(host)
		}
		return nil
	}
	if !listening && slices.Equal(r.settings.Hosts, backend.LocalRaft()) {
		return errNoLocalPod
	}
	return errors.Join(errs...)
}

// updateMembers records the leader and the members that host reported. A changed cluster ID is not
// an error here, because the epoch changes with it and the epoch check rejects the next write.
func (r *remoteClient) updateMembers(host string, s Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cluster = s.Cluster
	r.reader, r.leader = host, s.leaderAddr()
	r.hosts = slices.DeleteFunc(r.hosts, func(h string) bool { // drop members that were removed or changed their address
		return !slices.Contains(r.settings.Hosts, h) && !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Addr == h })
	})
	for _, m := range s.Members {
		if !slices.Contains(r.hosts, m.Addr) {
			r.hosts = append(r.hosts, m.Addr)
		}
	}
}

// candidates returns the hosts in the order in which to try them.
func (r *remoteClient) candidates() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	order := make([]string, 0, len(r.hosts)+1)
	for _, host := range append([]string{r.reader}, r.hosts...) {
		if host != "" && !slices.Contains(order, host) {
			order = append(order, host)
		}
	}
	return order
}

// deprioritize moves an unresponsive host to the end of the list.
func (r *remoteClient) deprioritize(host string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reader == host {
		r.reader = ""
	}
	if i := slices.Index(r.hosts, host); i >= 0 {
		r.hosts = append(slices.Delete(r.hosts, i, i+1), host)
	}
}

// setLeader replaces the cached leader old with addr. It does nothing if another call has already
// changed the cached leader.
func (r *remoteClient) setLeader(old, addr string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leader == old {
		r.leader = addr
	}
}

func (r *remoteClient) leaderAddr() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leader
}

// write sends a write to the current leader. It retries until the outcome is definite or uncertain,
// or until ctx or the [quorumWait] ends.
func (r *remoteClient) write(ctx context.Context, k codec.Kind, body []byte) (*codec.ApplyResult, error) {
	var a *codec.ApplyResult
	err := r.callLeader(ctx, func(ctx context.Context, addr string) (err error) {
		ctx, cancel := context.WithTimeout(ctx, r.settings.Timeout) // only a timeout detects a frozen leader
		defer cancel()
		a, err = forward(ctx, r.client, addr, writePath(k), body)
		return err
	})
	return a, err
}

// callLeader implements adminClient. It follows redirects, and forgets a leader that does not
// respond.
func (r *remoteClient) callLeader(ctx context.Context, call func(ctx context.Context, addr string) error) error {
	began := time.Now()
	var discoverErr error
	for hops := 0; ; hops++ {
		addr := r.leaderAddr()
		err := errNoLeader
		if addr != "" {
			err = call(ctx, addr)
		}
		var respErr *transport.ResponseError
		if err != nil && !errors.As(err, &respErr) {
			r.setLeader(addr, "")
			r.deprioritize(addr)
		}
		if !errors.Is(err, transport.ErrNotSent) {
			return err
		}
		if respErr != nil && respErr.Leader != "" && respErr.Leader != addr && hops < maxHops {
			r.setLeader(addr, respErr.Leader)
			continue
		}
		hops = 0
		r.setLeader(addr, "")
		if expired := r.quorumWait.check(&r.settings, began, errors.Join(err, discoverErr)); expired != nil {
			return expired
		}
		discoverErr = r.discover(ctx)
		if !ctxtime.Sleep(ctx, retryInterval) {
			return fmt.Errorf("%w: %w", context.Cause(ctx), errors.Join(err, discoverErr))
		}
	}
}

// maxHops limits consecutive redirects to another leader. During an election, members may redirect
// to each other in a loop.
const maxHops = 3

var errNoLeader = fmt.Errorf("%w: no member reports a leader", transport.ErrNotSent)

// readRemote tries a read on each member until one succeeds. It starts with the member that
// responded last.
func readRemote[Q, R any](ctx context.Context, r *remoteClient, path string, seen uint64, q Q, encode func([]byte, Q) []byte, decode func([]byte) (R, error)) (R, error) {
	var none R
	body := encode(nil, q)
	began := time.Now()
	for {
		var errs []error
		for _, host := range r.candidates() {
			data, err := readAt(ctx, r, host, path, seen, body)
			if err == nil {
				return decode(data)
			}
			if respErr, ok := errors.AsType[*transport.ResponseError](err); ok && respErr.Code == codeInvalid {
				return none, fmt.Errorf("%w: %s", core.ErrInvalid, respErr.Message)
			}
			if ctx.Err() != nil {
				return none, fmt.Errorf("%w: %w", context.Cause(ctx), err)
			}
			errs = append(errs, fmt.Errorf("%s: %w", host, err))
		}
		if expired := r.quorumWait.check(&r.settings, began, errors.Join(errs...)); expired != nil {
			return none, expired
		}
		if !ctxtime.Sleep(ctx, retryInterval) {
			return none, fmt.Errorf("%w: %w", context.Cause(ctx), errors.Join(errs...))
		}
	}
}

// readAt sends a read to one member. On success it makes that member the first choice for the next
// read, and records the index that the read observed so that reads stay monotonic.
func readAt(ctx context.Context, r *remoteClient, host, path string, seen uint64, body []byte) ([]byte, error) {
	call, cancel := context.WithTimeout(ctx, r.settings.Timeout)
	defer cancel()
	seen = max(seen, r.recentReadIndex())
	data, observed, err := r.client.Read(call, host, path, seen, body)
	if err != nil {
		r.deprioritize(host)
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reader = host
	if observed > r.readIndex || time.Since(r.readIndexAt) >= monotonicReadWindow {
		r.readIndex, r.readIndexAt = observed, time.Now()
	}
	return data, nil
}

// recentReadIndex returns the minimum index that the next read must reflect, or 0 if
// monotonicReadWindow has passed.
func (r *remoteClient) recentReadIndex() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.readIndexAt) >= monotonicReadWindow {
		return 0
	}
	return r.readIndex
}

func (r *remoteClient) get(ctx context.Context, seen uint64, q core.GetQuery) ([]core.Record, error) {
	return remote.GetInPages(q, func(q core.GetQuery) ([]core.Record, error) {
		return readRemote(ctx, r, pathGet+"?"+paramPaged, seen, q, codec.AppendGetQuery, codec.DecodeRecords)
	})
}

func (r *remoteClient) due(ctx context.Context, seen uint64, q core.DueQuery) ([]core.Record, error) {
	return readRemote(ctx, r, pathDue, seen, q, codec.AppendDueQuery, codec.DecodeRecords)
}

func (r *remoteClient) list(ctx context.Context, seen uint64, q core.ListQuery) ([]core.Record, error) {
	return readRemote(ctx, r, pathList, seen, q, codec.AppendListQuery, codec.DecodeRecords)
}

func (r *remoteClient) history(ctx context.Context, seen uint64, q core.LogQuery) ([]core.Entry, error) {
	return readRemote(ctx, r, pathLog, seen, q, codec.AppendLogQuery, codec.DecodeHistoryPage)
}

// watch streams changes from one member, and switches to another member when the stream ends.
func (r *remoteClient) watch(ctx context.Context, fn func(core.Change)) error {
	for {
		for _, host := range r.candidates() {
			_ = r.watchAt(ctx, host, fn) // changes are only hints; the periodic sweep finds any that were missed
			if ctx.Err() != nil {
				return nil //nolint:nilerr // Watch returns nil when ctx ends
			}
		}
		if !ctxtime.Sleep(ctx, retryInterval) {
			return nil
		}
	}
}

// watchAt streams changes from one member until the stream fails or its heartbeats stop.
func (r *remoteClient) watchAt(ctx context.Context, host string, fn func(core.Change)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(3*watchHeartbeatInterval, cancel)
	defer silence.Stop()
	in, err := r.client.Stream(ctx, host, watchPath(ctx))
	if err != nil {
		return err
	}
	defer in.Close()
	core.ReportWatchGap(ctx)
	var frame []byte
	for {
		if frame, err = readFrame(in, frame); err != nil {
			return fmt.Errorf("watch at %s: %w", host, err)
		}
		silence.Reset(3 * watchHeartbeatInterval)
		if len(frame) == 0 {
			continue
		}
		c, err := codec.DecodeChange(frame)
		if err != nil {
			return fmt.Errorf("watch at %s: %w", host, err)
		}
		if c.Key == watchGapKey {
			core.ReportWatchGap(ctx)
			continue
		}
		fn(c)
	}
}

func (r *remoteClient) clusterID() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cluster
}

func (r *remoteClient) close() error {
	r.client.Close()
	return nil
}
