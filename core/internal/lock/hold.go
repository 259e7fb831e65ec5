package lock

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	releaseTimeout = 5 * time.Second
	cleanupTimeout = time.Second // for the writes after a caller has given up
)

// A Hold is one acquisition of a lock. It lasts as long as the pod's session. Without a session, it is
// a lease, which the holder renews in the lock's record.
type Hold struct {
	manager *Manager
	key     string
	claim   string
	token   uint64
	session string          // empty for a lease
	tenure  context.Context //nolint:containedctx // ends with the session
	sent    bool            // a write with the claim has been sent
	basis   uint64          // the version that this write expected

	ctx    context.Context //nolint:containedctx // represents the hold's validity
	cancel context.CancelCauseFunc

	mu        sync.Mutex
	confirmed clock.Reading // when the latest successful acquisition or renewal began
	expiry    *time.Timer
	renewal   *time.Timer

	freed atomic.Bool // a write that frees the lock has been sent
}

// Token returns the fencing token.
func (h *Hold) Token() uint64 { return h.token }

// Context returns a context that ends before anyone else can acquire the lock.
func (h *Hold) Context() context.Context { return h.ctx }

// start begins a hold that the store has confirmed. It returns false if the hold has already expired.
func (h *Hold) start() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.tenure.Err() != nil || h.session == "" && h.trustLeft() <= 0 {
		return false
	}
	h.ctx, h.cancel = context.WithCancelCause(h.tenure)
	if h.session == "" {
		h.expiry = time.AfterFunc(h.trustLeft(), h.lose)
		h.renewal = time.AfterFunc(h.manager.ttl/fleet.SessionMargin, h.renew)
	}
	return true
}

// trustLeft returns for how long the lease is certain not to have expired. The caller holds h.mu.
func (h *Hold) trustLeft() time.Duration {
	ttl := h.manager.ttl
	return ttl - ttl/fleet.SessionMargin - h.manager.clock.Now().Since(h.confirmed)
}

func (h *Hold) lose() {
	h.cancel(errs.ErrSessionLost)
	h.manager.untrack(h.claim)
}

// renew extends the lease, and schedules the next renewal.
func (h *Hold) renew() {
	m := h.manager
	interval := m.ttl / fleet.SessionMargin
	began := m.clock.Now()
	h.mu.Lock()
	expired := h.trustLeft() <= 0 // timers stand still while the machine is suspended
	h.mu.Unlock()
	if expired {
		h.lose()
	}
	if h.ctx.Err() != nil {
		return
	}

	ctx, cancel := context.WithTimeout(h.ctx, 2*interval)
	defer cancel()
	err := m.update(ctx, h.key, func(r *record) (*storetype.Op, error) {
		if r.Claim != h.claim {
			return nil, errs.ErrFenced
		}
		r.Renewed = max(r.Renewed+1, m.clock.StoreTime())
		return r.write(), nil
	})

	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.ctx.Err() != nil:
	case errors.Is(err, errs.ErrFenced), errors.Is(err, errs.ErrClosed), h.trustLeft() <= 0:
		h.lose()
	case err != nil:
		h.renewal.Reset(interval / 4)
	default:
		h.confirmed = began
		h.expiry.Reset(h.trustLeft())
		h.renewal.Reset(interval - m.clock.Now().Since(began))
	}
}

// Release ends the hold and frees the lock, even if ctx has ended. It returns [errs.ErrFenced] if the lock
// had passed to another holder.
func (h *Hold) Release(ctx context.Context) error {
	h.cancel(nil)
	if h.session != "" {
		return h.free(ctx, releaseTimeout)
	}

	h.mu.Lock()
	h.expiry.Stop()
	h.renewal.Stop()
	h.mu.Unlock()
	err := h.free(ctx, releaseTimeout)
	if err == nil {
		h.manager.sweepAfterRelease(ctx)
	}
	return err
}

// abandon cleans up after an attempt whose write may have acquired the lock, or may still do so.
func (h *Hold) abandon(ctx context.Context) {
	if h.sent {
		_ = h.free(ctx, cleanupTimeout) // it keeps trying if necessary
	}
	h.manager.untrack(h.claim)
}

// free removes the claim from the lock's record. After a failure, a lease expires by itself. A session
// would keep the lock, so free then continues in the background.
func (h *Hold) free(ctx context.Context, timeout time.Duration) error {
	h.manager.untrack(h.claim)
	try := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return h.manager.update(ctx, h.key, h.freeing)
	}
	settled := func(err error) bool {
		return err == nil || errors.Is(err, errs.ErrFenced) || errors.Is(err, errs.ErrClosed)
	}

	err := try(context.WithoutCancel(ctx))
	if !settled(err) && h.session != "" {
		timeout = releaseTimeout
		go func() {
			for ctxtime.Sleep(h.tenure, recheckInterval) {
				if settled(try(h.tenure)) {
					return
				}
			}
		}()
	}
	return err
}

// freeing returns the write that frees the lock.
func (h *Hold) freeing(r *record) (*storetype.Op, error) {
	switch inFlight := h.ctx == nil && r.stored.Version == h.basis && !r.IsAway(r.move); {
	case r.Claim == h.claim:
		h.freed.Store(true)
		r.Free(h.manager.clock.StoreTime())
		return r.announce(), nil
	case inFlight: // a new version makes the store reject the acquisition
		r.Token = max(r.Token, h.token)
		return r.write(), nil
	case h.freed.Load():
		return storeio.NoWrite()
	}
	return nil, errs.ErrFenced
}
