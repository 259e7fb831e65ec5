// Package redis stores belfry's records in Redis 6.2 or newer, or in a compatible server.
//
// It supports a single primary, Redis Sentinel and Redis Cluster, and all data can be inspected
// with redis-cli. See docs/operations/redis.md for the guarantees of each configuration, and
// DESIGN.md in this directory for the key layout.
package redis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/core"
)

// A Store is a [core.Store] backed by a single Redis server or a Redis Cluster. It is safe for
// concurrent use.
type Store struct {
	core.RecordLocker

	settings Settings
	layout   layout
	scripts  applyScripts
	groups   *groupState

	rangesScript         *goredis.Script
	pageScript           *goredis.Script
	scanSessionsScript   *goredis.Script
	rereadSessionsScript *goredis.Script

	sessions atomic.Pointer[sessionList] // result of the last session listing
	isPod    atomic.Bool                 // the client has opened a session
	plans    sync.Pool                   // reusable *plan values

	clock        referenceClock
	topologyLock chan struct{} // held while the cluster topology is reloaded

	lifetime    context.Context //nolint:containedctx // ends with Close
	endLifetime context.CancelFunc
	workers     *workerPool
	calls       sync.WaitGroup // calls in progress, including those whose caller has returned
	mu          sync.Mutex     // guards the fields below
	closed      bool
	view        *view
	known       epochStates
	epochCheck  epochCheck
	checked     map[string]bool // run_ids of the servers whose settings have been checked
}

var (
	_ core.Store   = (*Store)(nil)
	_ core.Checker = (*Store)(nil)
	_ core.Adopter = (*Store)(nil)
)

// Open parses rawURL with [ParseURL] and then calls [New], which connects to the Redis server and
// checks that the server is safe to use.
func Open(ctx context.Context, rawURL string) (*Store, error) {
	s, err := ParseURL(rawURL)
	if err != nil {
		return nil, err
	}
	return New(ctx, s)
}

// New connects to the server and checks that the server is safe to use. The caller must close the
// store.
//
// New returns an error that explains how to fix the problem in these cases:
//   - The server's eviction policy is unsafe or unknown.
//   - The server is a replica.
//   - The server has neither an append-only file nor a replica.
//   - The server has replicas, and the user may not run WAIT.
//   - The server's persistence settings do not provide the required durability.
//   - The server does not report its "run_id", which is needed to detect restarts.
//   - The server is sharded, but the store was created on a server that is not.
//   - The store is new, and fewer replicas than [Confirm] requires have received its first epoch.
func New(ctx context.Context, settings Settings) (*Store, error) {
	if err := settings.complete(); err != nil {
		return nil, fmt.Errorf("cannot open redis: %w", err)
	}
	globalClientLog.to.Store(backend.Logger(ctx)) // has no effect unless the program calls Quiet
	settings.Sentinel = settings.Sentinel.clone()
	s := &Store{
		settings: settings, scripts: newApplyScripts(), rangesScript: goredis.NewScript(rangesText), pageScript: goredis.NewScript(pageText), scanSessionsScript: goredis.NewScript(scanSessionsText), rereadSessionsScript: goredis.NewScript(rereadSessionsText),
		layout:       layout{prefix: settings.Prefix, cluster: len(settings.Cluster) > 0},
		topologyLock: make(chan struct{}, 1), checked: map[string]bool{}, groups: newGroupState(),
	}
	s.lifetime, s.endLifetime = context.WithCancel(context.WithoutCancel(ctx))
	s.workers = newWorkerPool(s.lifetime.Done())
	s.known.byPartition = make([]epochState, s.layout.partitions())
	s.Records = sessionRecords{s}
	if err := s.connect(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open redis at %s: %w", strings.Join(settings.addrs(), ","), withAdvice(settings.explainOpenError(ctx, err))), s.Close())
	}
	if s.settings.Sentinel != nil && s.begin() == nil {
		s.followSentinels(ctx)
	}
	return s, nil
}

// connect discovers the servers, checks their settings, chooses the key names and reads the current
// epoch.
func (s *Store) connect(ctx context.Context) error {
	if s.layout.cluster {
		s.view = &view{}
		if err := s.loadTopology(ctx, s.view, s.settings.Cluster); err != nil {
			return err
		}
	} else {
		s.view = newView([]*nodePool{s.newNodePool(s.settings.Server.Addr, server{})}, tagOwners{})
	}
	if err := s.checkServers(ctx); err != nil {
		return err
	}
	oneTag, err := s.needsOneTag(ctx)
	if err != nil {
		return err
	}
	s.layout.oneTag = oneTag
	_, err = s.Apply(ctx, nil)
	return err
}

// Close closes all connections. Calls in progress fail with [core.ErrClosed], and the outcome of
// their writes is uncertain. Calling Close again returns [core.ErrClosed].
func (s *Store) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return fmt.Errorf("close redis: %w", core.ErrClosed)
	}
	s.closed = true
	nodes := s.view.nodes
	s.mu.Unlock()
	s.endLifetime()
	var errs []error
	for _, n := range nodes {
		if err := n.close(); err != nil && !errors.Is(err, goredis.ErrClosed) {
			errs = append(errs, fmt.Errorf("close redis: %w", err))
		}
	}
	s.calls.Wait()
	return errors.Join(errs...)
}

// begin registers a call for Close to wait for. It returns [core.ErrClosed] if the store is already
// closed.
func (s *Store) begin() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return core.ErrClosed
	}
	s.calls.Add(1)
	return nil
}
