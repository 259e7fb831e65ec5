package cmdutil

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A waitContext ends with [context.DeadlineExceeded] when the store has not responded for the
// duration of --wait. Its timer starts with a call to a [watchedStore], and every response restarts
// or stops the timer. Time between calls, such as a write to a full pipe, therefore does not count.
//
// A timeout on each call would not be enough, because the engine resends an uncertain write until
// its context ends. For the same reason, a failed call leaves the timer running.
type waitContext struct {
	context.Context //nolint:containedctx // the parent

	wait time.Duration
	done chan struct{}

	mu       sync.Mutex
	err      error
	timer    *time.Timer
	running  bool // the timer is running
	inFlight int
}

type waitKey struct{}

func newWaitContext(parent context.Context, wait time.Duration) (*waitContext, context.CancelFunc) {
	w := &waitContext{Context: parent, wait: wait, done: make(chan struct{})}
	w.timer = time.AfterFunc(wait, func() { w.end(context.DeadlineExceeded) })
	w.timer.Stop()
	if err := parent.Err(); err != nil {
		w.end(err)
	}
	stop := context.AfterFunc(parent, func() { w.end(parent.Err()) })
	return w, func() {
		stop()
		w.end(context.Canceled)
	}
}

func (w *waitContext) Done() <-chan struct{} { return w.done }

func (w *waitContext) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

func (w *waitContext) Value(key any) any {
	if key == (waitKey{}) {
		return w
	}
	return w.Context.Value(key)
}

func (w *waitContext) end(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer.Stop(); w.err == nil {
		w.err = err
		close(w.done)
	}
}

// beginCall records the start of a call. The caller must pass the call's error to endCall.
func (w *waitContext) beginCall() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inFlight++; !w.running && w.err == nil {
		w.running = true
		w.timer.Reset(w.wait)
	}
}

func (w *waitContext) endCall(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inFlight--; err != nil || w.err != nil {
		return
	}
	if w.running = w.inFlight > 0; w.running {
		w.timer.Reset(w.wait)
	} else {
		w.timer.Stop()
	}
}

// explain adds the cause and a remedy to err if the timer has expired.
func (w *waitContext) explain(err error) error {
	if err == nil || !errors.Is(w.Err(), context.DeadlineExceeded) || IsType[*UnreachableError](err) {
		return err
	}
	return fmt.Errorf("%w; the backend did not respond within %v (%w)", err, w.wait, context.DeadlineExceeded)
}

// A watchedStore reports each call of a client to the [waitContext] of that call, if there is one.
type watchedStore struct{ core.Store }

func watched[Q, R any](ctx context.Context, q Q, call func(context.Context, Q) (R, error)) (r R, err error) {
	if w, ok := ctx.Value(waitKey{}).(*waitContext); ok {
		w.beginCall()
		defer func() { w.endCall(err) }()
	}
	return call(ctx, q)
}

func (s watchedStore) Apply(ctx context.Context, ops []core.Op) (a core.Applied, err error) {
	if w, ok := ctx.Value(waitKey{}).(*waitContext); ok {
		w.beginCall()
		defer func() {
			failure := err
			for i := 0; i < len(a.Results) && failure == nil; i++ {
				if r := a.Results[i].Err; errors.Is(r, core.ErrUncertain) {
					failure = r
				}
			}
			w.endCall(failure)
		}()
	}
	return s.Store.Apply(ctx, ops)
}

func (s watchedStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	return watched(ctx, q, s.Store.Get)
}

func (s watchedStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	return watched(ctx, q, s.Store.Due)
}

func (s watchedStore) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	return watched(ctx, q, s.Store.List)
}

func (s watchedStore) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	return watched(ctx, q, s.Store.Log)
}

func (s watchedStore) Sessions(ctx context.Context) ([]core.Session, error) {
	return watched(ctx, s.Store, func(ctx context.Context, store core.Store) ([]core.Session, error) { return store.Sessions(ctx) })
}

// CountDue implements [core.DueCounter].
func (s watchedStore) CountDue(ctx context.Context, q core.DueQuery) (int, error) {
	counter, ok := core.As[core.DueCounter](s.Store)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	return watched(ctx, q, counter.CountDue)
}

// RewriteIncidents implements [core.IncidentRewriter].
func (s watchedStore) RewriteIncidents(ctx context.Context, entries []core.Entry) error {
	rewriter, ok := core.As[core.IncidentRewriter](s.Store)
	if !ok {
		return errors.ErrUnsupported
	}
	_, err := watched(ctx, entries, func(ctx context.Context, entries []core.Entry) (struct{}, error) {
		return struct{}{}, rewriter.RewriteIncidents(ctx, entries)
	})
	return err
}

// Space implements [core.SpaceReporter]. It returns the zero Space if the store cannot report its space.
func (s watchedStore) Space(ctx context.Context) (core.Space, error) {
	reporter, ok := core.As[core.SpaceReporter](s.Store)
	if !ok {
		return core.Space{}, nil
	}
	return watched(ctx, reporter, func(ctx context.Context, r core.SpaceReporter) (core.Space, error) { return r.Space(ctx) })
}

// SampleDue implements [core.DueSampler].
func (s watchedStore) SampleDue(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	sampler, ok := core.As[core.DueSampler](s.Store)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return watched(ctx, q, sampler.SampleDue)
}
