package belfrytest

import (
	"bytes"
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

// A watchedStore is the cluster's store. It observes all writes, so that the cluster knows about
// work from every source: the test, the register function and handlers.
type watchedStore struct {
	*memory.Store

	written  broadcast // signalled when a record changes
	newQueue broadcast // signalled when a queue is used for the first time

	onCancel func(job string) // called after a write that may have cancelled a run
	onPause  func(ctx context.Context, interval, waited time.Duration, written <-chan struct{}) error

	mu     sync.Mutex
	queues []string       // queues of the due index, in order of first use
	ended  []core.Session // see retireSessions
}

func newWatchedStore() *watchedStore {
	return &watchedStore{Store: memory.New(), queues: []string{core.DefaultQueue}}
}

// Apply implements [core.Store].
func (s *watchedStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	applied, err := s.Store.Apply(ctx, ops)
	if len(ops) > 0 {
		defer s.written.signal()
	}
	for i := range applied.Results {
		op := &ops[i]
		if applied.Results[i].Err != nil || op.Delete {
			continue
		}
		if slices.ContainsFunc(op.History, mayBeCancellation) {
			s.onCancel(strings.TrimPrefix(op.Old.Key, "job/"))
		}
		if queue, ok := strings.CutPrefix(op.Old.Key, "queue/"); ok { // a task is indexed in waitingQueue instead
			s.addQueue(queue)
		}
		if !op.New.Due.IsZero() {
			s.addQueue(op.New.Queue)
		}
	}
	return applied, err
}

// NextPause is called by [core.Scheduler.WaitTask] before each poll. It returns the function that waits
// after that poll.
func (s *watchedStore) NextPause() func(ctx context.Context, interval, waited time.Duration) error {
	written := s.written.next()
	return func(ctx context.Context, interval, waited time.Duration) error {
		return s.onPause(ctx, interval, waited, written)
	}
}

func mayBeCancellation(e core.Entry) bool {
	return bytes.Contains(e.Data, []byte(core.Cancelled.String()))
}

func (s *watchedStore) addQueue(queue string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.queues, queue) {
		s.queues = append(s.queues, queue)
		s.newQueue.signal()
	}
}

// jobQueues returns the queues that pods must serve, in order of first use. It omits the engine's
// internal queues, whose names start with "~".
func (s *watchedStore) jobQueues() []string {
	return slices.DeleteFunc(s.allQueues(), func(q string) bool { return strings.HasPrefix(q, "~") })
}

func (s *watchedStore) allQueues() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.queues)
}

// waitingQueue is the engine's queue for tasks. Its entries hold positions instead of due times.
const waitingQueue = "~waiting"

// idle returns the time until any record outside waitingQueue needs a pod. The due index lists every
// kind of work, such as fire times, retries, active runs and the removal of expired jobs.
func (s *watchedStore) idle(ctx context.Context) (time.Duration, error) {
	idle := time.Duration(math.MaxInt64)
	q := core.DueQuery{From: time.Unix(0, 0), To: time.Now().Add(idle), Limit: 1}
	for stripe := range core.DefaultStripes {
		q.Stripes = append(q.Stripes, stripe)
	}
	for _, q.Queue = range s.allQueues() {
		first, err := s.Due(ctx, q)
		if err != nil {
			return 0, err
		}
		if len(first) > 0 && q.Queue != waitingQueue {
			idle = min(idle, time.Until(first[0].Due))
		}
	}
	return idle, nil
}

// A podStore is one pod's connection to the store. While discard is set, it acknowledges writes
// without applying them.
type podStore struct {
	*watchedStore
	discard atomic.Bool
}

// Apply implements [core.Store].
func (s *podStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if !s.discard.Load() {
		return s.watchedStore.Apply(ctx, ops)
	}
	applied, err := s.watchedStore.Apply(ctx, nil)
	for i := range ops {
		applied.Results = append(applied.Results, core.Result{Version: ops[i].Old.Version + 1})
	}
	return applied, err
}
