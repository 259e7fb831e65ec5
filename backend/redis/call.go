package redis

import (
	"context"
	"errors"
	"fmt"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// run calls fn and waits until fn returns, ctx is done or the store is closed. If ctx can be
// cancelled, it calls fn in another goroutine, because go-redis only checks the context between
// commands. If run returns early, fn continues in the background for up to the store's timeout,
// and Close waits for it.
func run[T any](ctx context.Context, s *Store, fn func(context.Context) (T, error)) (T, error) {
	if ctx.Done() == nil {
		return runInline(ctx, s, fn)
	}
	var zero T
	if err := s.beginCall(ctx); err != nil {
		return zero, err
	}
	type answer struct {
		value T
		err   error
	}
	ch := make(chan answer, 1)
	callCtx, cancel := context.WithCancel(ctx)
	s.workers.do(func() {
		defer s.calls.Done()
		defer cancel()
		v, err := fn(callCtx)
		ch <- answer{v, err}
	})
	select {
	case a := <-ch:
		if a.err != nil {
			a.err = s.explainError(ctx, a.err)
		}
		return a.value, a.err
	case <-s.lifetime.Done():
		cancel()
		return zero, core.ErrClosed
	case <-ctx.Done():
		return zero, ctx.Err()
	}
}

// runInline is like run, but saves two goroutine switches. If ctx can be cancelled, fn must return
// as soon as that happens. Close interrupts the call by closing the connections.
func runInline[T any](ctx context.Context, s *Store, fn func(context.Context) (T, error)) (T, error) {
	if err := s.beginCall(ctx); err != nil {
		var zero T
		return zero, err
	}
	defer s.calls.Done()
	callCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.lifetime, cancel)()
	value, err := fn(callCtx)
	if err != nil {
		err = s.explainError(ctx, err)
	}
	return value, err
}

// beginCall is like begin, but also fails if ctx has ended.
func (s *Store) beginCall(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return s.begin()
}

// explainError wraps err with [core.ErrClosed] or the context's error if one of them interrupted
// the call. The connection's own error would not show that cause. It also adds advice for known
// server errors.
func (s *Store) explainError(ctx context.Context, err error) error {
	err = withAdvice(err)
	select {
	case <-s.lifetime.Done():
		return fmt.Errorf("%w: %w", core.ErrClosed, err)
	default:
	}
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done() // the connection has the same deadline as ctx and expired first
	}
	end := ctx.Err()
	if end == nil || errors.Is(err, end) {
		return err
	}
	return fmt.Errorf("%w: %w", end, err)
}

// read runs fn on the current view. It retries if a connection broke or the data has moved to
// another server, so fn must be read-only or idempotent.
func read[T any](ctx context.Context, s *Store, fn func(context.Context, *readPipeline) (T, error)) (T, error) {
	for try := 1; ; try++ {
		view := s.current()
		r := &readPipeline{store: s, view: view}
		v, err := run(ctx, s, func(ctx context.Context) (T, error) { return fn(ctx, r) })
		if err == nil || try == s.settings.readAttempts() || ctx.Err() != nil || errors.Is(err, core.ErrClosed) {
			return v, err
		}
		if !s.updateView(ctx, view, r.failed) && permanent(err) {
			return v, err
		}
		if d := s.settings.retryDelay(try); d > 0 {
			ctxtime.Sleep(ctx, d)
		}
	}
}

// permanent reports whether retrying a read would fail with the same error.
func permanent(err error) bool {
	var reply goredis.Error
	var identity *identityError
	var version *versionError
	var policy *policyError
	return errors.As(err, &reply) || errors.As(err, &identity) || errors.As(err, &version) || errors.As(err, &policy) || errors.Is(err, errCorrupt)
}

// updateView updates the store's view after nodes in v have failed. It reports whether the current
// view differs from v.
func (s *Store) updateView(ctx context.Context, v *view, failed []failure) bool {
	for _, f := range failed {
		if moved, ok := errors.AsType[*serverChangedError](f.err); ok {
			s.replaceNode(f.node, moved.to)
		} else if !s.layout.cluster && errorCode(f.err) == "READONLY" { // the primary was demoted, so drop all its connections
			s.replaceNode(f.node, server{})
		}
	}
	if s.layout.cluster && s.current() == v && s.loadTopology(ctx, v, s.refreshCandidates(v, failed)) != nil {
		return false
	}
	return s.current() != v
}
