package core

import (
	"context"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/lock"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// A Lock is a named distributed lock that this process holds. Its methods are safe for concurrent use.
type Lock struct {
	name string
	hold *lock.Hold
}

// Token returns the lock's fencing token, which is greater than the token of every previous holder.
// Pass it to the systems that the lock protects, so that they can reject a holder that has stalled.
func (l *Lock) Token() uint64 { return l.hold.Token() }

// Context returns a context that is cancelled before anyone else can acquire the lock. Do the protected
// work under this context. If the lock is lost, for example because the store was unreachable for
// almost [Options.SessionTTL], the cause is [ErrSessionLost].
func (l *Lock) Context() context.Context { return l.hold.Context() }

// Unlock cancels the lock's context and releases the lock, even if ctx has ended. It returns
// [ErrFenced] if another holder has acquired the lock in the meantime. If the store does not respond
// within five seconds, Unlock returns an error, and the lock still becomes free later.
func (l *Lock) Unlock(ctx context.Context) error {
	if err := l.hold.Release(ctx); err != nil {
		return fmt.Errorf("unlock %q: %w", l.name, err)
	}
	return nil
}

// Lock acquires the named distributed lock. It blocks until the lock is free or ctx is done, and also
// waits while the store is unreachable. A lock is free once its holder has unlocked it, or has been dead
// for [Options.SessionTTL]. It then goes to the process that has waited longest.
//
// Any Scheduler can hold locks. A lock that Lock returns during [Scheduler.Run] is lost when Run ends,
// so prefer [Scheduler.WithLock]. Locks are not reentrant, so they also exclude the goroutines of one
// process from each other.
//
// The name can be at most 200 characters long. It may contain ASCII letters, digits, ".", "_", "/",
// ":", "@" and "-". Lock returns [ErrInvalid] if the name is invalid.
func (s *Scheduler) Lock(ctx context.Context, name string) (*Lock, error) {
	return acquire(ctx, name, s.locks.Lock)
}

// TryLock is like [Scheduler.Lock], but returns [ErrLocked] if the lock is held or others are waiting
// for it, and fails if the store is unreachable. It can take about [Options.SessionTTL] to open the
// pod's session, or to confirm that a holder without heartbeats is dead.
func (s *Scheduler) TryLock(ctx context.Context, name string) (*Lock, error) {
	return acquire(ctx, name, s.locks.TryLock)
}

// WithLock waits for the named lock like [Scheduler.Lock], calls fn with the lock's fencing token, and
// then releases the lock. The context of fn is cancelled when ctx ends or the lock is lost. The end of
// [Scheduler.Run] does not affect the lock, so fn has time to clean up during a shutdown.
//
// WithLock returns the error of fn. If the lock was lost before fn returned, the error also matches
// [ErrSessionLost]. The package comment shows a leader election.
func (s *Scheduler) WithLock(ctx context.Context, name string, fn func(ctx context.Context, token uint64) error) (err error) {
	l, err := acquire(ctx, name, s.locks.Lease)
	if err != nil {
		return err
	}
	defer func() {
		lost := context.Cause(l.Context())
		if fenced := l.Unlock(ctx); lost == nil && errors.Is(fenced, ErrFenced) { // any other failure only delays the release
			lost = ErrSessionLost
		}
		if lost != nil && !errors.Is(err, ErrSessionLost) {
			err = errors.Join(err, fmt.Errorf("lock %q: %w", name, lost))
		}
	}()

	work, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.Context(), func() { cancel(context.Cause(l.Context())) })()
	return fn(work, l.Token())
}

func acquire(ctx context.Context, name string, how func(context.Context, string) (*lock.Hold, error)) (*Lock, error) {
	var c validate.Errors
	c.Name("name", name, validate.MaxID)
	if len(c) > 0 {
		return nil, fmt.Errorf("lock %q: %w", name, errors.Join(c...))
	}
	hold, err := how(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("lock %q: %w", name, err)
	}
	return &Lock{name: name, hold: hold}, nil
}
