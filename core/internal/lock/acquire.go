package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	// recheckInterval is how often a waiting caller reads the lock. Notifications can be lost, and the
	// death of a holder has none.
	recheckInterval = 500 * time.Millisecond

	handoverWait = 2 * time.Second // how long TryLock waits for a lock that is in another store
	handoverPoll = 25 * time.Millisecond
	sessionPoll  = 10 * time.Millisecond
)

// An acquisition is one call of Lock or TryLock.
type acquisition struct {
	*Manager

	key    string
	id     string // in the lock's queue, and in each claim
	queues bool   // the caller waits for the lock
	leases bool   // the caller wants a lease even in a pod
	began  time.Duration
	queued bool // the lock's queue may have the ID
	holder holderWatch
}

// An obstacle is the reason why an attempt has not acquired the lock.
type obstacle uint8

const (
	none       obstacle = iota
	held                // by a live holder, or kept for an earlier waiter
	silent              // held by a holder that is probably dead
	elsewhere           // in the other store of a migration
	backingOff          // free, but kept until a slower caller has joined the queue
	overtaken           // changing hands so quickly that every write of the attempt was outdated
	tooSlow             // the attempt took so long that it must be repeated
)

func (m *Manager) newAcquisition(name string) *acquisition {
	key := keyspace.LockPrefix + name
	return &acquisition{Manager: m, key: key, id: keyspace.NewID(), began: m.clock.Now().Mono, holder: m.suspectOf(key)}
}

// TryLock acquires a lock, or returns [errs.ErrLocked].
func (m *Manager) TryLock(ctx context.Context, name string) (*Hold, error) {
	a := m.newAcquisition(name)
	for {
		hold, obstacle, err := a.attempt(ctx)
		pause := handoverPoll
		switch {
		case err != nil || hold != nil:
			return hold, err
		case obstacle == held, obstacle == backingOff, obstacle == overtaken:
			return nil, errs.ErrLocked
		case obstacle == elsewhere && m.clock.Now().Mono-a.began > handoverWait:
			return nil, fmt.Errorf("%w by the other backend of a migration", errs.ErrLocked)
		case obstacle == silent:
			pause = recheckInterval
		}
		if !ctxtime.Sleep(ctx, pause) {
			return nil, withObstacle(context.Cause(ctx), obstacle)
		}
	}
}

// Lock waits until it has acquired a lock. It also waits while the store is unreachable.
func (m *Manager) Lock(ctx context.Context, name string) (*Hold, error) {
	return m.newAcquisition(name).wait(ctx)
}

// Lease is like Lock, but never uses the pod's session, so the hold outlasts the pod's shutdown.
func (m *Manager) Lease(ctx context.Context, name string) (*Hold, error) {
	a := m.newAcquisition(name)
	a.leases = true
	return a.wait(ctx)
}

func (a *acquisition) wait(ctx context.Context) (*Hold, error) {
	a.queues = true
	ctx, cancel := context.WithCancel(ctx) // a context from outside a synctest bubble would stop simulated time
	defer cancel()
	l, leave := a.join(a.key)
	defer leave()
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}

	hold, err := a.waitInQueue(ctx, l)
	if err != nil && a.queued {
		a.withdraw(ctx)
	}
	return hold, err
}

func (a *acquisition) waitInQueue(ctx context.Context, l *line) (*Hold, error) {
	watching := false
	var lastFailure error
	var last obstacle
	for ctx.Err() == nil {
		began := a.clock.Now().Mono
		hold, obstacle, err := a.attempt(ctx)
		if hold != nil || isFinal(err) {
			return hold, err
		}
		if ctx.Err() == nil {
			lastFailure, last = err, obstacle
		}
		if !watching && !a.InRun.Load() {
			watching = true
			defer a.watch(ctx)() //nolint:gocritic // happens once
		}
		switch obstacle {
		case overtaken:
			lastFailure = a.requestBackoff(ctx, a.clock.Now().Mono-began)
		case elsewhere, backingOff, tooSlow:
			ctxtime.SleepOrWake(ctx, handoverPoll, l.changed)
		case none, held, silent:
			ctxtime.SleepOrWake(ctx, recheckInterval, l.changed)
		}
	}
	if lastFailure != nil {
		return nil, fmt.Errorf("%w; the last attempt failed: %w", context.Cause(ctx), lastFailure)
	}
	return nil, withObstacle(context.Cause(ctx), last)
}

// withObstacle explains the end of a caller's context if a longer deadline would have helped.
func withObstacle(err error, last obstacle) error {
	if last == silent {
		return fmt.Errorf("%w; the holder is probably dead, but it takes a session TTL to confirm that", err)
	}
	return err
}

// isFinal reports whether an error is not retryable.
func isFinal(err error) bool {
	final := []error{errs.ErrClosed, errs.ErrFormat, errs.ErrMigrated, errs.ErrInvalid, errs.ErrRefused, errs.ErrFull, errs.ErrEpoch}
	return slices.ContainsFunc(final, func(target error) bool { return errors.Is(err, target) })
}

// attempt updates the lock's record once. It returns either the hold or the obstacle.
func (a *acquisition) attempt(ctx context.Context) (*Hold, obstacle, error) {
	h, err := a.newHold(ctx)
	if err != nil {
		return nil, none, err
	}
	call, cancel := context.WithTimeout(ctx, storeio.CallTimeout)
	defer cancel()
	var found obstacle
	tokens := map[uint64]bool{}
	err = a.update(call, a.key, func(r *record) (op *storetype.Op, err error) {
		tokens[r.Token] = true
		switch {
		case len(tokens) > maxOvertakes && r.Claim != h.claim:
			found = overtaken
		case len(tokens) > 1 && r.stored.Version == 0: // the lock was deleted after the floor was read
			found = tooSlow
		default:
			op, found, err = a.decide(call, h, r)
		}
		return op, err
	})
	if err == nil {
		a.updateSuspect(a.key, a.holder, found)
	}

	// A lock that did not exist may have been created and deleted in the meantime, with a higher token.
	outdated := h.basis == 0 && a.clock.Now().Since(h.confirmed) > retention/2
	switch {
	case err != nil || found != none:
	case outdated || !h.start():
		found = tooSlow
	default:
		return h, none, nil
	}
	h.abandon(ctx)
	return nil, found, err
}

// newHold returns a hold that the store does not have yet. In a pod, it waits for the session.
func (a *acquisition) newHold(ctx context.Context) (*Hold, error) {
	h := &Hold{manager: a.Manager, key: a.key, tenure: context.WithoutCancel(ctx)}
	for !a.leases && a.InRun.Load() && h.session == "" {
		if pod := a.requests.Pod.Load(); pod != nil {
			if session, tenure, err := pod.Status().ValidSession(); err == nil {
				h.session = session
				h.tenure = tenure //nolint:fatcontext // is not derived from the previous value
				break
			}
		}
		if !a.queues && a.clock.Now().Mono-a.began > a.ttl {
			return nil, errs.ErrSessionLost
		}
		if !ctxtime.Sleep(ctx, sessionPoll) {
			return nil, context.Cause(ctx)
		}
	}
	if h.session == "" {
		if _, _, err := a.requests.RecentEnv(ctx); err != nil { // makes the clock follow the store's time
			return nil, err
		}
	}
	h.claim = cmp.Or(h.session, a.id) + "." + keyspace.NewID()
	h.confirmed = a.clock.Now()
	a.track(h.claim)
	return h, nil
}

// decide returns the next write of an attempt.
func (a *acquisition) decide(ctx context.Context, h *Hold, r *record) (*storetype.Op, obstacle, error) {
	now := a.clock.StoreTime()
	switch {
	case r.Claim == h.claim: // an earlier write succeeded, although resending it was rejected
		return nil, none, nil
	case r.IsAway(r.move), r.Claim == "" && now < r.Yield:
		op, err := requestHandover(r, now)
		return op, elsewhere, err
	}

	found, err := a.obstacleIn(ctx, h, r, now)
	switch {
	case err != nil:
		return nil, none, err
	case found == none && r.Claim != "" && r.Position(a.id) > 0: // the dead holder's lock is for an earlier waiter
		r.Free(now)
		if a.queues && r.Enqueue(a.id) {
			a.queued = true
		}
		return r.announce(), held, nil
	case found == none:
		return a.take(h, r, now), none, nil
	case a.queues && r.Enqueue(a.id):
		a.queued = true
		return r.write(), found, nil
	}
	return nil, found, nil
}

func (a *acquisition) obstacleIn(ctx context.Context, h *Hold, r *record, now clock.Micros) (obstacle, error) {
	backoff := r.floor.Backoffs[a.key]
	switch {
	case r.Claim == "" && isActive(backoff, now):
		return backingOff, nil
	case r.Claim == "":
		if backoff <= now {
			r.Freed = max(r.Freed, backoff) // the reservations begin after the backoff
		}
		if !r.IsAvailableTo(a.id, now) {
			return held, nil
		}
		return none, nil
	case step.ClaimOwner(r.Claim) == cmp.Or(h.session, a.id) && !a.tracks(r.Claim): // an abandoned write of this process was applied
		return none, nil
	}
	return a.holder.check(ctx, a.Manager, &r.Lock)
}

// take returns the write that makes h the holder.
func (a *acquisition) take(h *Hold, r *record, now clock.Micros) *storetype.Op {
	h.sent = true
	h.basis = r.stored.Version
	h.token = max(r.Token+1, uint64(now))
	if r.stored.Version == 0 || r.Turn != 0 { // the lock may have been deleted, here or in the other store
		h.token = max(h.token, r.floor.Token+1)
	}
	r.Lock = records.Lock{Claim: h.claim, Pod: a.name, Token: h.token, Since: now, Turn: r.Turn, Queue: r.QueueAfter(a.id)}
	if h.session == "" {
		r.Lease = clock.FromDuration(a.ttl)
		r.Renewed = now
	} else {
		r.SessionTTL = clock.FromDuration(a.ttl)
	}
	return r.write()
}

// requestHandover returns the write that asks a migration for a lock.
func requestHandover(r *record, now clock.Micros) (*storetype.Op, error) {
	switch {
	case r.move.Gone():
		return nil, r.move.MigratedError()
	case !r.IsAway(r.move) || !r.stored.Due.IsZero(): // the lock is about to leave, or was already requested
		return storeio.NoWrite()
	}
	r.Away = max(r.Away, r.move.IDOrZero())
	op := r.write()
	op.New.Queue = keyspace.IncomingQueue
	op.New.Due = now.Time()
	return op, nil
}

// withdraw removes the caller from the lock's queue. If that fails, the next waiter is only delayed.
func (a *acquisition) withdraw(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	_ = a.update(ctx, a.key, func(r *record) (*storetype.Op, error) {
		if !r.Dequeue(a.id) {
			return storeio.NoWrite()
		}
		op := r.write()
		op.Announce = r.Claim == ""
		return op, nil
	})
}
