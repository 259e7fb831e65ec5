package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
)

// A Store is a [core.Store] backed by a Raft cluster. It is either a member, which reads its local
// copy of the records, or a client, which sends all requests to members. A Store is safe for
// concurrent use.
type Store struct {
	core.RecordLocker

	impl     storeBackend
	node     *node         // nil for a client
	refCount *atomic.Int32 // number of open Stores that share impl

	ctx     context.Context //nolint:containedctx // canceled by Close
	cancel  context.CancelFunc
	calls   sync.WaitGroup
	mu      sync.Mutex // guards the fields below
	closed  bool
	known   codec.Position // epoch and highest index returned to this Store
	seen    uint64         // minimum index that reads must reflect
	cluster string
}

// A storeBackend executes a Store's requests. It is a node for a member, and a remoteClient for a
// client.
type storeBackend interface { //nolint:interfacebloat // mirrors the methods of core.Store
	write(ctx context.Context, k codec.Kind, body []byte) (*codec.ApplyResult, error)
	get(ctx context.Context, seen uint64, q core.GetQuery) ([]core.Record, error)
	due(ctx context.Context, seen uint64, q core.DueQuery) ([]core.Record, error)
	count(ctx context.Context, seen uint64, q core.DueQuery) (int, error)
	list(ctx context.Context, seen uint64, q core.ListQuery) ([]core.Record, error)
	history(ctx context.Context, seen uint64, q core.LogQuery) ([]core.Entry, error)
	watch(ctx context.Context, fn func(core.Change)) error
	clusterID() string
	close() error
	adminClient
}

var (
	_ core.Store   = (*Store)(nil)
	_ core.Checker = (*Store)(nil)
	_ core.Adopter = (*Store)(nil)
)

// Open parses a URL with [ParseURL] and opens the store with [New]. The store uses the logger in
// ctx, if there is one.
func Open(ctx context.Context, rawURL string) (*Store, error) {
	s, err := ParseURL(rawURL)
	if err != nil {
		return nil, err
	}
	s.Logger = backend.Logger(ctx)
	return New(ctx, s)
}

// New starts a Raft cluster member, or a client if settings.Dir is empty. The caller must close the
// returned Store.
//
// When starting a member, New blocks until the member has joined a cluster and caught up with the
// leader. If ctx ends first, the error explains what the member was waiting for.
//
// New returns [core.ErrRefused] for failures that a retry cannot fix. Examples are a corrupt data
// directory, a directory that is already in use, and a directory that belongs to another cluster.
func New(ctx context.Context, settings Settings) (*Store, error) {
	if err := settings.applyDefaults(); err != nil {
		return nil, fmt.Errorf("open raft: %w", err)
	}
	settings.Logger = cmp.Or(settings.Logger, slog.Default())
	if settings.network == nil {
		settings.network = transport.TCP{}
	}
	if settings.Dir == "" && settings.disk == nil {
		r, err := newRemoteClient(ctx, settings)
		if err != nil {
			return nil, fmt.Errorf("open raft: %w", err)
		}
		return connect(r, nil, new(atomic.Int32)), nil
	}
	n, err := openNode(ctx, settings)
	if err != nil {
		return nil, fmt.Errorf("open raft: %w", err)
	}
	return connect(n, n, new(atomic.Int32)), nil
}

// connect returns a Store that uses b. The Store keeps its sessions in ordinary records.
func connect(b storeBackend, n *node, shared *atomic.Int32) *Store {
	s := &Store{impl: b, node: n, refCount: shared}
	s.ctx, s.cancel = context.WithCancel(context.Background()) //nolint:forbidigo // canceled by Close
	s.Records = s
	shared.Add(1)
	return s
}

// Connect returns a new Store for use by another pod in this process. The new Store and s share one
// underlying Raft member or client. A shared member keeps running until all of its Stores are
// closed.
func (s *Store) Connect() *Store { return connect(s.impl, s.node, s.refCount) }

// Addr returns the member's advertised address, or "" for a client.
func (s *Store) Addr() string {
	if s.node == nil {
		return ""
	}
	return s.node.addr
}

// Close closes the Store. Call it after [core.Scheduler.Run] has returned. Calls in progress fail
// with [core.ErrClosed], and an interrupted write may or may not have been applied. Calling Close
// again returns [core.ErrClosed].
//
// Closing the last Store that uses a Raft member also stops that member. The member leaves the
// cluster unless [Settings.Stay] is set or its URL lists it (see [ParseURL]). Close never deletes
// the data directory.
//
// If the cluster would lose its quorum without this member, Close first waits for the other pods to
// stop. It waits for as long as any pod is draining (finishing its runs before shutdown). If no pod
// is draining, it waits at most 20 seconds. If a pod has run on this member, Close stops waiting
// in time to keep the shutdown within the bound that [core.Scheduler.Run] documents.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return fmt.Errorf("close raft: %w", core.ErrClosed)
	}
	s.closed = true
	s.mu.Unlock()
	s.cancel()
	s.calls.Wait()
	if s.refCount.Add(-1) > 0 {
		return nil
	}
	if err := s.impl.close(); err != nil {
		return fmt.Errorf("close raft: %w", err)
	}
	return nil
}

// LimitClose limits how long Close waits for other pods and tries to leave the cluster.
// [core.Scheduler.Run] calls it with the time that is left of the shutdown, so only a type that wraps
// a Store needs to call it.
func (s *Store) LimitClose(limit time.Duration) {
	if s.node != nil {
		s.node.closeLimit.Store(&limit)
	}
}

// beginCall registers a call, or returns ErrClosed after Close. The returned context ends when ctx
// ends or the Store is closed. The caller must call the returned function when it is done.
func (s *Store) beginCall(ctx context.Context) (context.Context, func(), error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, nil, core.ErrClosed
	}
	if err := ctx.Err(); err != nil {
		return nil, nil, err
	}
	s.calls.Add(1)
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(s.ctx, func() { cancel(core.ErrClosed) })
	return ctx, func() {
		stop()
		cancel(nil)
		s.calls.Done()
	}, nil
}

// clusterID returns the cluster ID, or "" if it is not known yet.
func (s *Store) clusterID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cluster == "" {
		s.cluster = s.impl.clusterID()
	}
	return s.cluster
}

// Adopt tells the store to accept its current data as valid, for example after the data was rolled
// back. Adopt starts a new epoch (a generation of the store's data) and returns the new epoch's ID.
//
// Another client switches to the new epoch automatically if its own epoch is one of the following:
//   - the epoch that was recorded in the cluster before Adopt was called
//   - the epoch that this Store was using before Adopt was called
//
// A client that switches gets [core.ErrEpoch] from one call. Its later calls work normally.
//
// If Adopt returns [core.ErrUncertain], call Adopt again.
func (s *Store) Adopt(ctx context.Context) (string, error) {
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return "", fmt.Errorf("adopt: %w", err)
	}
	defer done()
	s.mu.Lock()
	known := s.known
	s.mu.Unlock()
	a, err := s.impl.write(ctx, codec.KindAdopt, codec.AppendAdopt(nil, table.NewEpoch(), []string{known.Epoch}))
	if err == nil {
		err = a.Err
	}
	if err != nil {
		return "", fmt.Errorf("adopt: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known, s.seen, s.cluster = a.Position, a.Position.Index, a.Server
	return a.Position.Epoch, nil
}

// preferClosedError returns ErrClosed if ctx was canceled by Close, and err otherwise.
func preferClosedError(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); errors.Is(cause, core.ErrClosed) {
		return cause
	}
	return err
}
