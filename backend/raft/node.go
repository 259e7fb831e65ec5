package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/fsm"
	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/backend/raft/internal/storage"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A node is a running cluster member. It consists of a Raft instance, the replicated state machine
// and the port that serves both.
type node struct {
	settings Settings
	log      *slog.Logger
	disk     *storage.Disk
	fsm      *fsm.FSM
	mux      *transport.Mux
	http     *http.Server
	stream   *transport.StreamLayer
	client   *transport.Client
	addr     string // advertised address
	self     string // this member's entry in the host list; may be another name for addr

	raft      *hraft.Raft          // nil until the cluster is known; other goroutines must wait for started
	transport *transport.Transport // set together with raft

	started     chan struct{} // closed when raft is set
	leadership  atomic.Pointer[leadership]
	clock       leaderClock
	peers       peerTracker
	quota       memoryQuota
	freshness   freshness
	quorumWait  quorumWait
	configLock  chan struct{} // held during a configuration change or a leadership transfer
	moved       atomic.Pointer[moves]
	joinErr     atomic.Pointer[error] // error of the latest join request
	logLimiter  transport.LogLimiter
	leaving     atomic.Bool
	stopping    atomic.Bool // other members must not count on this member's vote
	rollback    atomic.Pointer[epochRefusal]
	failed      atomic.Bool
	clockOffset atomic.Int64 // correction added to the leader's clock; see measureClockOffset

	ctx       context.Context //nolint:containedctx // canceled when the node stops
	cancel    context.CancelFunc
	tasks     sync.WaitGroup
	raftCalls gate // calls into Raft that are in progress
	proposals gate // writes that are in progress; closed during a leadership transfer
	groups    groupCommit

	closeOnce  sync.Once
	closeLimit atomic.Pointer[time.Duration] // nil unless Store.LimitClose was called

	networkMu sync.Mutex // held while mux, stream and http are created or closed
}

// Timeouts and limits that are not configurable.
const (
	discoveryInterval = 500 * time.Millisecond // polling interval while a member looks for its cluster
	statusTimeout     = time.Second            // timeout of one status request or ping
	commitTimeout     = 100 * time.Millisecond // Raft repeats a lost push of the commit index within twice this time
	waitLogInterval   = 10 * time.Second       // how often a starting member logs why it is not ready
	enqueueTimeout    = 10 * time.Second
	maxAppendEntries  = 512 // maximum number of entries in one AppendEntries RPC
	transportPool     = 4
)

// openNode starts a member. It returns when the member has joined a cluster and caught up with the
// leader.
func openNode(ctx context.Context, s Settings) (*node, error) {
	n := &node{
		settings: s, log: s.Logger, freshness: freshness{from: time.Now(), refreshing: make(chan struct{}, 1)}, started: make(chan struct{}), configLock: make(chan struct{}, 1), disk: s.disk,
	}
	n.freshness.asOf.Store(-int64(time.Hour)) // the state starts out stale
	n.ctx, n.cancel = context.WithCancel(context.WithoutCancel(ctx))
	n.leadership.Store(&leadership{changed: make(chan struct{})})
	n.quota.init(s.MemoryQuota)
	n.fsm = fsm.New(n.fatal)
	if err := n.open(ctx); err != nil {
		return nil, errors.Join(err, n.close())
	}
	return n, nil
}

// open opens the data directory and the port, discovers the cluster and joins it.
func (n *node) open(ctx context.Context) (err error) {
	if n.disk == nil {
		if n.disk, err = storage.Open(n.settings.Dir, n.settings.Disk, n.fatal, n.log); err != nil {
			return err
		}
	}
	if err := n.listen(); err != nil {
		return err
	}
	bootstrap, err := n.discoverCluster(ctx)
	if err != nil {
		return err
	}
	if err := n.start(bootstrap); err != nil {
		return err
	}
	return n.waitReady(ctx)
}

// listen opens the port. From then on, other members can query this member's status.
func (n *node) listen() error {
	sec, err := n.settings.security()
	if err != nil {
		return err
	}
	l, err := n.settings.network.Listen(n.settings.Listen)
	if err != nil {
		return fmt.Errorf("listen on %s: %w", n.settings.Listen, err)
	}
	n.addr = withPort(n.settings.Advertise, l.Addr())
	if n.self = n.settings.self; n.self == n.settings.Advertise {
		n.self = n.addr
	}
	n.settings.Hosts = slices.Clone(n.settings.Hosts)
	for i, host := range n.settings.Hosts {
		if host == n.settings.Advertise {
			n.settings.Hosts[i] = n.addr
		}
	}
	n.log = n.log.With(slog.String("member", n.disk.Identity().ID), slog.String("addr", n.addr))
	n.networkMu.Lock()
	defer n.networkMu.Unlock()
	if n.failed.Load() {
		return errors.Join(errors.New("the disk failed during startup"), l.Close())
	}
	n.mux = transport.NewMux(l, sec, n.log)
	n.client = transport.NewClient(n.settings.network, sec)
	n.stream = transport.NewStreamLayer(n.mux, n.settings.network, sec, n.disk.Identity, n.addr, n.log)
	n.http = &http.Server{Handler: n.handler(), ReadHeaderTimeout: n.settings.Timeout, ErrorLog: slog.NewLogLogger(n.log.Handler(), slog.LevelDebug)}
	n.tasks.Go(func() { _ = n.http.Serve(n.mux.HTTPListener()) })
	return nil
}

// withPort replaces port 0 in addr with the port that the listener opened.
func withPort(addr string, opened net.Addr) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || port != "0" {
		return addr
	}
	if _, given, err := net.SplitHostPort(opened.String()); err == nil {
		port = given
	}
	return net.JoinHostPort(host, port)
}

// start starts Raft and the background tasks. If bootstrap is set, this member becomes the first
// voter of a new cluster.
func (n *node) start(bootstrap bool) error { //nolint:revive // the result of discoverCluster
	trans := hraft.NewNetworkTransportWithConfig(&hraft.NetworkTransportConfig{
		Stream: redirectingStream{n.stream, &n.moved}, MaxPool: transportPool, Timeout: n.settings.Timeout, Logger: newHclogger(n.log),
	})
	wrapped := transport.New(trans, n.logStore(), transport.Member{
		IsLeaderOf: n.replicatesTo, IsCandidate: n.isCandidate,
		CurrentTerm: n.currentTerm, CommitIndex: n.commitIndex, AppliedIndex: n.appliedIndex,
	})
	r, err := hraft.NewRaft(n.config(), n.raftFSM(), wrapped.LogStore(), n.disk.StableStore(), n.disk.SnapshotStore(), wrapped)
	if err != nil {
		return errors.Join(fmt.Errorf("cannot start raft in directory %s: %w", n.settings.Dir, err), wrapped.Close())
	}
	n.raft, n.transport = r, wrapped
	n.groups.onPause = wrapped.PushCommitNow
	if bootstrap {
		err := r.BootstrapCluster(hraft.Configuration{Servers: []hraft.Server{{ID: n.id(), Address: n.raftAddr()}}}).Error()
		if err != nil {
			return fmt.Errorf("bootstrap the cluster: %w", err)
		}
		n.log.Info("cluster bootstrapped", slog.String("cluster", n.disk.Identity().Cluster))
	}
	close(n.started)
	wrapped.Start()
	n.watchLeadership()
	n.tasks.Go(func() { n.disk.RunCompaction(n.ctx, r, n.fsm.TakeSnapshotRequest) })
	n.tasks.Go(func() { n.keepJoined(n.ctx) })
	n.tasks.Go(func() { n.trackMoves(n.ctx) })
	n.tasks.Go(n.watchLeaderExit)
	return nil
}

// config returns the configuration for hashicorp/raft.
func (n *node) config() *hraft.Config {
	c := hraft.DefaultConfig()
	c.LocalID = n.id()
	c.HeartbeatTimeout = n.settings.Election
	c.ElectionTimeout = n.settings.Election
	c.LeaderLeaseTimeout = n.settings.Election // a shorter lease makes leaders on busy machines step down
	c.CommitTimeout = min(commitTimeout, n.settings.Election/4)
	c.MaxAppendEntries = maxAppendEntries
	c.BatchApplyCh = true
	c.ShutdownOnRemove = false // a member that was removed as dead must be able to rejoin
	c.NoLegacyTelemetry = true
	c.SnapshotThreshold = 1 << 40 // snapshots are triggered by size instead; see internal/storage/compaction.go
	c.Logger = newHclogger(n.log)
	return c
}

func (n *node) id() hraft.ServerID { return hraft.ServerID(n.disk.Identity().ID) }

func (n *node) raftAddr() hraft.ServerAddress { return membership.JoinAddr(string(n.id()), n.addr) }

// waitReady waits until this member is in the configuration and has applied the entries that were
// committed when it joined.
func (n *node) waitReady(ctx context.Context) error {
	for logged := time.Now(); ; {
		err := n.checkCaughtUp(ctx)
		if err == nil {
			return nil
		}
		if time.Since(logged) >= waitLogInterval {
			logged = time.Now()
			n.log.Warn("this member is waiting for the cluster", slog.Any("error", err))
		}
		if !ctxtime.Sleep(ctx, 10*time.Millisecond) {
			return fmt.Errorf("stopped waiting to join the cluster through the hosts %v (%w): %w", n.settings.Hosts, ctx.Err(), err)
		}
	}
}

var errAwaitingLeader = errors.New("no leader is known; check that a majority of the voters is running and reachable, " +
	"including the member that stopped last, and that the hosts list the new addresses of voters that have moved")

// checkCaughtUp asks the leader for its latest entry and waits until this member has applied it.
// The error explains why the member is not ready.
func (n *node) checkCaughtUp(ctx context.Context) error {
	l := n.leadership.Load()
	joinErr := n.joinErr.Load()
	switch {
	case joinErr != nil && !n.inConfiguration() && l.id == "" && n.hasMember(string(n.id())):
		return fmt.Errorf("%w. This member could not report its new address: %w", errAwaitingLeader, *joinErr)
	case joinErr != nil && !n.inConfiguration():
		return fmt.Errorf("this member could not join the cluster: %w", *joinErr)
	case l.id == "":
		return errAwaitingLeader
	case !n.inConfiguration():
		return errors.New("the leader has not added this member yet")
	case l.self && l.ready:
		return nil
	case l.self:
		return errors.New("this member was elected leader but is not ready yet")
	}
	var p ping
	began := time.Now()
	pingCtx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	if err := n.client.GetJSON(pingCtx, l.addr, pathPing, &p); err != nil {
		return fmt.Errorf("ping the leader: %w", err)
	}
	if !p.Leads || p.Latest == 0 {
		return errors.New("the leader is not ready yet")
	}
	ctx, cancel = l.untilChanged(ctx) // the new leader's log may never reach that index
	defer cancel()
	if err := n.fsm.WaitApplied(ctx, p.Latest); err != nil {
		return err
	}
	n.freshness.markFresh(began)
	return nil
}

// currentTerm returns Raft's term, or 0 if Raft has not started.
func (n *node) currentTerm() uint64 {
	if !n.running() {
		return 0
	}
	return n.raft.CurrentTerm()
}

// isCandidate reports whether this member is holding an election. Raft must have started.
func (n *node) isCandidate() bool { return n.raft.State() == hraft.Candidate }

// commitIndex returns Raft's commit index, or 0 if Raft has not started.
func (n *node) commitIndex() uint64 {
	if !n.running() {
		return 0
	}
	if breakPush {
		return n.raft.LastIndex()
	}
	return n.raft.CommitIndex()
}

// appliedIndex returns the index of the latest entry that Raft has passed to the FSM, or 0 if Raft
// has not started.
func (n *node) appliedIndex() uint64 {
	if !n.running() {
		return 0
	}
	return n.raft.AppliedIndex()
}

// replicatesTo reports whether this member is the leader and other is still in the configuration.
func (n *node) replicatesTo(other hraft.ServerID) bool {
	return n.running() && n.ctx.Err() == nil && n.raft.State() == hraft.Leader &&
		n.hasMember(string(other))
}

// inConfiguration reports whether the configuration lists this member at its current address.
func (n *node) inConfiguration() bool {
	return slices.ContainsFunc(n.servers(), func(s hraft.Server) bool { return s.ID == n.id() && s.Address == n.raftAddr() })
}

// servers returns the members in the latest configuration that this member knows.
func (n *node) servers() []hraft.Server {
	f := n.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// addrOf returns the "host:port" of a member in the configuration.
func addrOf(s hraft.Server) string {
	_, addr := membership.SplitAddr(s.Address)
	return addr
}

// staleAfter is how long a member may go without contact before the loss of contact is acted on or
// logged.
const staleAfter = 2 * time.Second

// isReadyLeader reports whether this member is the leader and has applied all entries of earlier
// terms. Until then, a leader does not know which entries are committed. After a restart, for
// example, its commit index is 0.
func (n *node) isReadyLeader() bool {
	l := n.leadership.Load()
	return l.self && l.ready && n.raft.State() == hraft.Leader && n.raft.CurrentTerm() == l.term
}

// hasLeaderContact reports whether this member is the leader or has recently heard from the leader.
func (n *node) hasLeaderContact() bool {
	return n.raft.State() == hraft.Leader || time.Since(n.raft.LastContact()) < staleAfter
}

// running reports whether Raft has started.
func (n *node) running() bool {
	select {
	case <-n.started:
		return true
	default:
		return false
	}
}
