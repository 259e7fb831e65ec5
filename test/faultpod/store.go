package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/backend/etcd"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// A faultyStore is a store with faults in its calls. Its Locker has them too, either because sessions
// are stored as records or because the store's native leases are wrapped.
type faultyStore struct {
	baseStore
	core.Locker
	core.Adopter
}

// A baseStore embeds the store one level deeper, so that the Locker of faultyStore overrides the
// store's own Locker methods.
type baseStore struct{ core.Store }

func newFaultyStore(store core.Store, f *faults) *faultyStore {
	const reads = faultstore.Get | faultstore.Due | faultstore.List | faultstore.Sessions
	wrapped := faultstore.Wrap(store,
		faultstore.Rule{Methods: faultstore.Apply, If: faultstore.HasOps, Before: f.beforeApply, After: f.afterApply},
		faultstore.Rule{Methods: reads, After: f.maybeDrop(errResponseLost)},
		faultstore.Rule{Methods: faultstore.SessionWrites, After: f.maybeDrop(errWriteUncertain)},
	)
	s := &faultyStore{baseStore{faultstore.Bare(wrapped)}, wrapped, wrapped.(core.Adopter)} //nolint:forcetypeassert // every built-in store is an Adopter
	if _, native := store.(*etcd.Store); !native {
		s.Locker = &core.RecordLocker{Records: wrapped}
	}
	return s
}

// These errors are returned by a read and a write whose response was dropped.
var (
	errResponseLost   = errors.New("the response was lost")
	errWriteUncertain = fmt.Errorf("%w: %w", errResponseLost, core.ErrUncertain)
)

// beforeApply kills the pod before a write, if that is the configured fault.
func (f *faults) beforeApply(c *faultstore.Call) {
	f.visit(beforeClaim, c.Ops, f.claims)
	f.visit(beforeCompletion, c.Ops, f.completes)
}

// afterApply kills the pod after a write or drops the response, depending on the configured fault.
func (f *faults) afterApply(c *faultstore.Call) {
	if c.Err != nil {
		return
	}
	var granted []core.Op
	for i := range c.Ops {
		if c.Results[i].Err == nil {
			granted = append(granted, c.Ops[i])
		}
	}
	f.visit(afterClaim, granted, f.claims)
	if f.dropResponse(c.Ctx) {
		c.Results = slices.Repeat([]core.Result{{Err: errWriteUncertain}}, len(c.Ops))
	}
}

// maybeDrop returns a hook that may replace a successful response with err.
func (f *faults) maybeDrop(err error) func(*faultstore.Call) {
	return func(c *faultstore.Call) {
		if c.Err == nil && f.dropResponse(c.Ctx) {
			c.Err = err
		}
	}
}

// visit triggers the given fault point for each job operation that kind matches.
func (f *faults) visit(point string, ops []core.Op, kind func(*core.Op) bool) {
	for i := range ops {
		if job, ok := strings.CutPrefix(ops[i].Old.Key, "job/"); ok && kind(&ops[i]) {
			f.at(point, job)
		}
	}
}

// claims reports whether op claims a trigger. A claim moves the record's due time to the claim's
// expiry, one TTL after the fire time. The test jobs fire much more often than that, so no other
// change moves the due time as far.
func (f *faults) claims(op *core.Op) bool {
	return !op.Old.Due.IsZero() && op.New.Due.Sub(op.Old.Due) > f.ttl/2
}

// completes reports whether op completes a run, which moves the record's due time back to the next
// fire time.
func (f *faults) completes(op *core.Op) bool {
	return !op.New.Due.IsZero() && op.Old.Due.Sub(op.New.Due) > f.ttl/4
}

// dropResponse delays the response to a call, and randomly decides whether to drop it. A response
// that is delayed beyond the end of ctx is always dropped.
func (f *faults) dropResponse(ctx context.Context) bool {
	if !f.armed.Load() {
		return false
	}
	if f.delay > 0 && !ctxtime.Sleep(ctx, time.Duration(f.random()*float64(f.delay))) {
		return true
	}
	bad := f.random() < f.lose
	if bad && f.lost.Add(1) == 1 {
		f.log.Warn("response lost")
	}
	return bad
}

// random returns the next seeded number from 0 up to, but not including, 1.
func (f *faults) random() float64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return float64(f.source.Uint64()>>11) / (1 << 53)
}
