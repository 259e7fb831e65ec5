package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// New connects to the etcd cluster and checks that the cluster is safe to use. The caller must
// close the returned store.
//
// In the following cases, New returns an error that explains how to fix the problem:
//   - The etcd version is too old.
//   - The cluster has an active alarm for data corruption.
//   - The server's limit on operations per transaction is lower than [Settings.MaxTxnOps].
func New(ctx context.Context, settings Settings) (*Store, error) {
	if err := settings.complete(); err != nil {
		return nil, fmt.Errorf("open etcd: %w", err)
	}
	s := newStore(settings)
	if err := s.checkCluster(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("open etcd: %w", err), s.Close())
	}
	return s, nil
}

// newStore returns a store that has not connected yet. It shuffles the members so that pods spread
// their load over the cluster.
func newStore(settings Settings) *Store {
	if settings.TLS != nil {
		settings.TLS = settings.TLS.Clone()
	}
	s := &Store{settings: settings, keys: keys{settings.Prefix}, done: make(chan struct{}), switched: make(chan struct{})}
	s.limits.configured = limit{settings.MaxTxnOps, settings.MaxRequest - requestHead}
	s.limits.learned = s.limits.configured
	s.tracker.slot = rand.N(numMarks)
	s.trimState.written = rand.N(trimEvery) // random start, so that some clients that write few incidents also trim
	for _, i := range rand.Perm(len(settings.Endpoints)) {
		s.members = append(s.members, newMember(settings.Endpoints[i], &s.settings))
	}
	return s
}

// checkCluster checks a member's version and alarms. It then sends a transaction of MaxTxnOps reads
// to verify that the server allows that many operations.
func (s *Store) checkCluster(ctx context.Context) error {
	var status *pb.StatusResponse
	err := s.read(ctx, func(ctx context.Context, c *clientv3.Client) (err error) {
		status, err = statusOf(ctx, c)
		return err
	})
	switch {
	case permissionDenied(err): // releases that deny Status are new enough, and a corrupt cluster rejects the first write
	case err != nil:
		return err
	default:
		if err := checkVersion(status.GetVersion()); err != nil {
			return err
		}
		if problem, remedy := unsafeVersion(status.GetVersion()); problem != "" {
			backend.Logger(ctx).WarnContext(ctx, "this etcd version can corrupt data", slog.String("problem", problem), slog.String("do", remedy))
		}
	}
	corrupt := func(line string) bool { return strings.Contains(line, "alarm:"+pb.AlarmType_CORRUPT.String()) }
	if slices.ContainsFunc(status.GetErrors(), corrupt) {
		return fmt.Errorf("%w: etcd reports corrupt data: %s", core.ErrRefused, remedyCorrupt)
	}
	gets := make([]clientv3.Op, s.settings.MaxTxnOps)
	for i := range gets {
		gets[i] = clientv3.OpGet(s.keys.epoch(), clientv3.WithKeysOnly())
	}
	return s.read(ctx, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Txn(ctx).Then(gets...).Commit()
		return err
	})
}

// statusOf requests a member's status over the existing connection. The client library's Status
// method would open a new connection.
func statusOf(ctx context.Context, c *clientv3.Client) (*pb.StatusResponse, error) {
	return pb.NewMaintenanceClient(c.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
}

// memberOrder returns the members in the order in which a call tries them, starting with the
// current member.
func (s *Store) memberOrder() []*member {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.members[s.current:], s.members[:s.current])
}

// switchMember switches from m to the next member, unless another call has already done so. It
// restarts all watches even if m is the only member, because the server process may have changed.
func (s *Store) switchMember(m *member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.members[s.current] != m {
		return
	}
	for kind := range connKinds {
		m.missed[kind].Store(0)
	}
	s.current = (s.current + 1) % len(s.members)
	close(s.switched)
	s.switched = make(chan struct{})
}

// liveClient returns the client of a member that has just responded, for use in a watch. It also
// returns a channel that is closed when the store switches to another member. A watch must stop at
// that point, because the client library would wait for a failed member forever.
func (s *Store) liveClient(ctx context.Context) (c *clientv3.Client, switched <-chan struct{}, err error) {
	for {
		s.mu.Lock()
		switched = s.switched
		s.mu.Unlock()
		err = s.read(ctx, func(ctx context.Context, used *clientv3.Client) error {
			c = used
			_, err := used.Get(ctx, s.keys.epoch(), clientv3.WithKeysOnly())
			return err
		})
		if err != nil {
			return nil, nil, err
		}
		select {
		case <-switched: // the member that responded may not be the current one, so try again
		default:
			return c, switched, nil
		}
	}
}

// watch starts watching the key range [from, to) on the member chosen by liveClient. The caller
// must call stop when it is done.
//
// Each watch gets its own gRPC stream. By default the client library shares one stream, which keeps
// its original auth token, so later watches fail once that token expires. The watch must also start
// within the store's timeout, because the library would wait forever.
func (s *Store) watch(ctx context.Context, from, to string, opts ...clientv3.OpOption) (events clientv3.WatchChan, switched <-chan struct{}, stop func(), err error) {
	c, switched, err := s.liveClient(ctx)
	if err != nil {
		return nil, nil, nil, err
	}
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	late := time.AfterFunc(s.settings.Timeout, cancel)
	defer late.Stop()
	w := clientv3.NewWatcher(c)
	events = w.Watch(ctx, from, append(opts, clientv3.WithRange(to))...)
	return events, switched, func() { cancel(); _ = w.Close() }, nil
}

// ended returns [core.ErrClosed] if the store is closed, the context's error if ctx is done, and
// nil otherwise.
func (s *Store) ended(ctx context.Context) error {
	select {
	case <-s.done:
		return core.ErrClosed
	default:
	}
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done() // the request has the same deadline as ctx and expired first
	}
	return ctx.Err()
}

// pause sleeps for electionPause before a call is retried.
func (s *Store) pause(ctx context.Context) error {
	ctxtime.SleepOrWake(ctx, electionPause, s.done)
	return s.ended(ctx)
}

// electionPause is the delay between retries while the cluster has no leader.
const electionPause = 100 * time.Millisecond
