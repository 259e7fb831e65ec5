package core

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/pod"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A Lock is a named distributed lock held by this pod. Its methods are safe for concurrent use.
type Lock struct {
	scheduler *Scheduler
	name      string
	claim     string
	token     uint64
	ctx       context.Context //nolint:containedctx // the context represents the lock's validity
}

// Token returns the lock's fencing token, which is greater than the token of every previous holder.
func (l *Lock) Token() uint64 { return l.token }

// Context returns a context that is cancelled with the cause [ErrSessionLost] when the pod loses
// its session. After that, another pod may acquire the lock.
func (l *Lock) Context() context.Context { return l.ctx }

const (
	lockPoll         = 200 * time.Millisecond // how often Lock retries a lock that is already held
	lockHandoverWait = 2 * time.Second        // how long TryLock waits for a lock that is in another store
	lockHandoverPoll = 25 * time.Millisecond
)

var errNotRunning = errors.New("the scheduler is not running")

// Lock acquires the named distributed lock for this pod. It blocks until the lock is free or ctx is
// done. A lock becomes free when its holder unlocks it, or when the holder's pod is declared dead.
// The calling pod must be running and have an open session.
//
// The name can be at most 200 characters long. It may contain ASCII letters, digits, ".", "_", "/",
// ":", "@" and "-". Lock returns [ErrInvalid] if the name is invalid.
func (s *Scheduler) Lock(ctx context.Context, name string) (*Lock, error) {
	for range ctxtime.Backoff(ctx, lockPoll, lockPoll) {
		l, err := s.TryLock(ctx, name)
		if !errors.Is(err, ErrLocked) {
			return l, err
		}
	}
	return nil, fmt.Errorf("lock %q: %w", name, context.Cause(ctx))
}

// TryLock is like [Scheduler.Lock], but returns [ErrLocked] instead of waiting if the lock is
// already held.
func (s *Scheduler) TryLock(ctx context.Context, name string) (*Lock, error) {
	var c validate.Errors
	c.Name("name", name, validate.MaxID)
	if len(c) > 0 {
		return nil, fmt.Errorf("lock %q: %w", name, errors.Join(c...))
	}
	pod := s.requests.Pod.Load()
	if pod == nil {
		return nil, fmt.Errorf("lock %q: %w", name, errNotRunning)
	}
	session, tenure, err := pod.Status().ValidSession()
	if err != nil {
		return nil, fmt.Errorf("lock %q: %w", name, err)
	}

	l := &Lock{scheduler: s, name: name, claim: session + "." + keyspace.NewID(), ctx: tenure}
	s.trackLock(l.claim)
	if err := l.take(ctx, pod); err != nil {
		s.untrackLock(l.claim)
		return nil, fmt.Errorf("lock %q: %w", name, err)
	}
	return l, nil
}

// take records l as the holder in the lock's record. If the other store of a migration has the
// lock, take asks the migration for it and waits briefly.
func (l *Lock) take(ctx context.Context, p *pod.Pod) error {
	deadline := l.scheduler.clock.Now().Mono + lockHandoverWait
	for range ctxtime.Backoff(ctx, lockHandoverPoll, lockHandoverPoll) {
		elsewhere := false
		err := l.update(ctx, func(lock *records.Lock, rec *Record, move *meta.Move) (*Op, error) {
			now := l.scheduler.clock.Now()
			yielding := lock.Claim == "" && now.Store < lock.Yield
			unavailable := lock.IsAway(move) || yielding
			elsewhere = lock.Claim != l.claim && unavailable
			switch {
			case !elsewhere:
				return l.acquire(lock, p, now.Store)
			case move.Gone():
				return nil, move.MigratedError()
			case now.Mono > deadline:
				return nil, fmt.Errorf("%w by the other backend of a migration", ErrLocked)
			case !lock.IsAway(move) || !rec.Due.IsZero(): // the lock is about to leave, or was already requested
				return storeio.NoWrite()
			}
			lock.Format = format.Version
			lock.Away = max(lock.Away, move.IDOrZero())
			return &Op{New: Record{State: format.MarshalPlain(lock), Queue: keyspace.IncomingQueue, Due: now.Store.Time()}}, nil
		})
		if err != nil || !elsewhere {
			return err
		}
	}
	return context.Cause(ctx)
}

// acquire returns the operation that makes l the holder of a lock in this store, and sets l's
// token.
func (l *Lock) acquire(lock *records.Lock, p *pod.Pod, now clock.Micros) (*Op, error) {
	if lock.Claim == l.claim { // an earlier write succeeded, although resending it was rejected
		l.token = lock.Token
		return storeio.NoWrite()
	}
	hasHolder := lock.Claim != "" && !l.scheduler.orphaned(lock.Claim, step.ClaimOwner(l.claim))
	if hasHolder && p.Status().Liveness(step.ClaimOwner(lock.Claim)) != step.Dead {
		return nil, ErrLocked
	}
	l.token = max(lock.Token+1, uint64(now))
	held := records.Lock{Format: format.Version, Claim: l.claim, Pod: l.scheduler.opts.Name, Token: l.token, Since: now, Turn: lock.Turn}
	return &Op{New: Record{State: format.MarshalPlain(&held)}, Announce: true}, nil
}

// update changes the lock's record. The state is zero if the record does not exist.
func (l *Lock) update(ctx context.Context, change func(*records.Lock, *Record, *meta.Move) (*Op, error)) error {
	return l.scheduler.client.Update(ctx, storeio.Update{
		Keys:   []string{keyspace.LockPrefix + l.name},
		Guard:  storeio.SharedByFleets,
		Server: l.scheduler.requests.Server,
		Change: func(_ int, rec *Record, move *meta.Move) (*Op, error) {
			if rec.Version == 0 {
				return change(&records.Lock{}, rec, move)
			}
			lock, err := records.DecodeLock(rec.State)
			if err != nil {
				return nil, err
			}
			return change(&lock, rec, move)
		},
	})
}

// trackLock records that this pod holds or is acquiring the lock with the given claim ID.
func (s *Scheduler) trackLock(claim string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.locks = lazymap.Set(s.locks, claim, true)
}

// untrackLock removes a claim ID recorded by trackLock.
func (s *Scheduler) untrackLock(claim string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.locks, claim)
}

// orphaned reports whether a claim belongs to this pod's session but has no holder in this process.
// This happens when the response to acquiring the lock was lost and the caller gave up.
func (s *Scheduler) orphaned(claim, session string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return step.ClaimOwner(claim) == session && !s.locks[claim]
}

// Unlock releases the lock. It returns [ErrFenced] if another holder has acquired the lock in the
// meantime.
func (l *Lock) Unlock(ctx context.Context) error {
	err := l.update(ctx, func(lock *records.Lock, _ *Record, _ *meta.Move) (*Op, error) {
		switch {
		case lock.Claim == "" && lock.Token == l.token: // already released
			return storeio.NoWrite()
		case lock.Claim != l.claim:
			return nil, ErrFenced
		}
		lock.Claim = ""
		lock.Pod = ""
		lock.Since = 0
		return &Op{New: Record{State: format.MarshalPlain(lock)}, Announce: true}, nil
	})
	if err != nil {
		return fmt.Errorf("unlock %q: %w", l.name, err)
	}
	l.scheduler.untrackLock(l.claim)
	return nil
}
