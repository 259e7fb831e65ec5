package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/audit"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lock"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/base/shutdown"
)

// A Scheduler manages and runs the jobs in a [Store]. While [Scheduler.Run] is in progress, the
// Scheduler acts as a pod, which is a cluster member that runs jobs. If you do not call Run, the
// Scheduler is a client that manages jobs but does not run them.
//
// A Scheduler does not need to be closed. The code that opened the store must close the store.
type Scheduler struct {
	store     Store
	opts      Options
	clock     *clock.Clock
	client    *storeio.Client
	requests  *request.Client
	audit     *audit.Log
	notifier  *report.Notifier
	locks     *lock.Manager
	internals internals
	templates *jobdef.Cache // definitions that RunWith has read
	sets      jobSets
	queues    taskQueues
	elsewhere otherQueues
	roomUntil atomic.Int64 // monotonic time; see lacksRoomForTombstones
	debounced debounceQueue
	taskIDs   keyspace.TaskIDs

	failureJobs sync.Map // the IDs in Task.OnFailure whose jobs are known to exist

	mu       sync.Mutex
	handlers map[string]Handler
	ran      bool
}

// New returns a Scheduler that uses store. If opts is nil, the defaults apply. New starts no
// goroutines and does not access the store. If an option is invalid, the error wraps [ErrInvalid]
// and names the option.
func New(store Store, opts *Options) (*Scheduler, error) {
	if store == nil {
		return nil, &FieldError{Field: "store", Problem: "the store is nil", Remedy: "open a backend first"}
	}
	var o Options
	if opts != nil {
		o = *opts
	}
	o, err := o.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("new scheduler: %w", err)
	}
	s := &Scheduler{store: store, opts: o, clock: clock.New(o.Now), templates: jobdef.NewCache(), handlers: map[string]Handler{}}
	s.client = storeio.NewClient(store, s.clock, o.Standby)
	s.notifier = report.NewNotifier(o.Name, cmp.Or(o.Logger, slog.Default()), o.OnEvent, o.LogEvents, s.clock)
	s.requests = request.NewClient(s.client, s.notifier)
	s.audit = s.requests.Audit()
	s.locks = lock.NewManager(s.requests, o.Name, o.SessionTTL)
	s.elsewhere.added = make(chan struct{}, 1)
	s.internals.connect(s)
	return s, nil
}

// Handle registers h as the handler with the given name. It panics if name is empty or already
// registered, if h is nil, or if [Scheduler.Run] has already been called.
func (s *Scheduler) Handle(name string, h Handler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case name == "":
		panic("belfry: Handle: empty name")
	case h == nil:
		panic("belfry: Handle " + name + ": nil handler")
	case s.handlers[name] != nil:
		panic("belfry: Handle " + name + ": registered twice")
	case s.ran:
		panic("belfry: Handle " + name + ": called after Run")
	}
	for _, m := range slices.Backward(s.opts.Middleware) {
		h = m(withoutTypedNil(h))
	}
	s.handlers[name] = h
	s.requests.WillRun.Store(true)
}

// Store returns the store that was passed to [New].
func (s *Scheduler) Store() Store { return s.store }

// Handlers returns the sorted names that were registered with [Scheduler.Handle].
func (s *Scheduler) Handlers() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.handlers))
}

// Started reports whether [Scheduler.Run] has been called. Until then, s is only a client.
func (s *Scheduler) Started() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ran
}

// Session returns the ID of the session under which the pod claims triggers and acquires locks. It
// returns "" if the pod has no session.
func (s *Scheduler) Session() string {
	if pod := s.requests.Pod.Load(); pod != nil {
		return pod.Status().SessionID()
	}
	return ""
}

// Ready reports whether the pod has a session, and none of its claims or results has failed with
// [ErrRefused] in the last few seconds. If the store has no clock, a new pod must also have compared its
// clock with those of the other pods, and published the result. Ready does not call the store.
func (s *Scheduler) Ready() bool {
	pod := s.requests.Pod.Load()
	return pod != nil && pod.Status().Ready()
}

// Epoch returns the store epoch that this pod is using. An epoch identifies a generation of the
// store's data. Epoch returns "" if the pod has not read the epoch yet.
//
// If the store is emptied or rolled back, the pod switches to a new epoch when it resumes work. A
// change of epoch therefore means that jobs may be missing from the store.
func (s *Scheduler) Epoch() string { return s.requests.Epoch() }

// Run opens a session, then claims and runs triggers until ctx is done. If the session is lost, Run
// opens a new session. If the store is unreachable, Run waits for the store. Run panics if it is
// called more than once.
//
// When ctx is done, the pod shuts down in three steps:
//   - It keeps claiming triggers until other pods take over its jobs. This step lasts at most three
//     seconds.
//   - It waits for running handlers to finish. This step lasts at most [Options.Drain].
//   - It cancels the remaining handlers, gives them five seconds to return, stores the outcomes and
//     ends the session.
//
// From the end of ctx, Run and the Close of a built-in store together take at most Drain plus ten
// seconds. That holds even if handlers ignore their cancellation, [Options.OnEvent] is slow, or the
// store does not respond. Such a handler or listener can still be running when Run returns.
//
// After the shutdown, Run returns one of these results. One error can match both ErrDrained and
// ErrUncertain.
//   - nil if all handlers finished.
//   - [ErrDrained] if some handlers were cancelled or are still stuck.
//   - [ErrUncertain] if the last outcomes could not be written to the store.
//
// Before ctx is done, Run returns only with one of these errors:
//   - [ErrClosed] if the store is closed.
//   - [ErrFormat] if the store has a newer format than this version supports. If the format changes
//     later, the pod stops claiming as soon as it reads the change, and shuts down.
//   - [ErrConflict] if a pod older than version 0.6.0 is running when Run begins.
//
// If the store is emptied or rolled back, Run does not return. Instead, the pod stops claiming
// triggers and reports [ErrEpoch] in an event of kind [EventStore]. The pod resumes when an
// operator confirms that the cluster should continue with the store's current data (see [Adopter]).
func (s *Scheduler) Run(ctx context.Context) error {
	s.mu.Lock()
	if s.ran {
		s.mu.Unlock()
		panic("belfry: Run was called twice")
	}
	s.ran = true
	s.locks.InRun.Store(true)
	s.mu.Unlock()
	defer s.locks.InRun.Store(false)

	deadlines := shutdown.Watch(ctx, s.opts.Drain)
	stopNotifier := s.notifier.Start()
	defer func() {
		stopNotifier(deadlines().ForListener())
		if limiter, ok := As[shutdown.CloseLimiter](s.store); ok {
			deadlines().LimitClose(limiter)
		}
	}()

	stripes, err := s.waitForStore(ctx)
	if err != nil || ctx.Err() != nil {
		return err
	}
	s.sets.finish(ctx)
	return newPodHost(s, stripes).run(ctx)
}

// waitForStore waits until the store responds, and returns its number of stripes.
func (s *Scheduler) waitForStore(ctx context.Context) (int, error) {
	for range ctxtime.Backoff(ctx, time.Second, time.Second) {
		n, err := s.client.Initialize(ctx)
		if err == nil {
			err = s.requests.CheckPeers(ctx, func() {})
		}
		_, olderPods := errors.AsType[request.OlderPodsError](err)
		switch {
		case err == nil:
			return n, nil
		case ctx.Err() != nil:
			return 0, nil // cancellation while waiting is not a failure
		case olderPods, errors.Is(err, ErrClosed), errors.Is(err, ErrFormat):
			return 0, err
		}
		s.notifier.Emit(Event{Kind: EventStore, Err: err})
	}
	return 0, nil
}

// Now returns the current time according to the backend's clock.
//
// If the backend has no clock, the result is the median of the pods' clocks. With an even number of
// pods, the earlier of the two middle values is used. If there is neither a backend clock nor a
// pod, the result is the local clock's time.
func (s *Scheduler) Now(ctx context.Context) (time.Time, error) {
	_, env, err := s.requests.Env(ctx)
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot read the backend's clock: %w", err)
	}
	return env.Now.Time(), nil
}
