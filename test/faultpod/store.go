package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/backend/etcd"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A faultyStore wraps a store and injects faults into its calls. Session calls are affected too,
// either because sessions are stored as records or through a faultyLocker if the store has native
// leases.
type faultyStore struct {
	baseStore
	core.Locker

	faults *faults
	mu     sync.Mutex // guards faults.random
}

var (
	_ core.Store   = (*faultyStore)(nil)
	_ core.Adopter = (*faultyStore)(nil)
)

// A baseStore embeds the real store one level deeper, so that the Locker of faultyStore overrides
// the store's own Locker methods.
type baseStore struct{ core.Store }

// Adopt starts a new epoch if the store supports it.
func (s baseStore) Adopt(ctx context.Context) (string, error) {
	if a, ok := s.Store.(core.Adopter); ok {
		return a.Adopt(ctx)
	}
	return "", fmt.Errorf("adopt: %w", errors.ErrUnsupported)
}

func newFaultyStore(store core.Store, f *faults) *faultyStore {
	s := &faultyStore{baseStore: baseStore{store}, faults: f}
	if _, own := store.(*etcd.Store); own {
		s.Locker = faultyLocker{store, s}
	} else {
		s.Locker = &core.RecordLocker{Records: s}
	}
	return s
}

// errResponseLost is returned by a call whose response was dropped.
var errResponseLost = errors.New("the response was lost")

// Apply applies the changes. Depending on the configured fault, it kills the pod before or after
// the write, or drops the response.
func (s *faultyStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	s.visit(beforeClaim, ops, s.claims)
	s.visit(beforeCompletion, ops, s.completes)
	applied, err := s.Store.Apply(ctx, ops)
	if err != nil {
		return applied, err
	}
	var granted []core.Op
	for i := range ops {
		if applied.Results[i].Err == nil {
			granted = append(granted, ops[i])
		}
	}
	s.visit(afterClaim, granted, s.claims)
	if len(ops) > 0 && s.dropResponse(ctx) {
		lost := core.Applied{Results: make([]core.Result, len(ops))}
		for i := range lost.Results {
			lost.Results[i].Err = fmt.Errorf("%w: %w", errResponseLost, core.ErrUncertain)
		}
		return lost, nil
	}
	return applied, nil
}

// visit triggers the given fault point for each job operation that kind matches.
func (s *faultyStore) visit(point string, ops []core.Op, kind func(*core.Op) bool) {
	for i := range ops {
		if job, ok := strings.CutPrefix(ops[i].Old.Key, "job/"); ok && kind(&ops[i]) {
			s.faults.at(point, job)
		}
	}
}

// claims reports whether op claims a trigger. A claim moves the record's due time to the claim's
// expiry, one TTL after the fire time. The test jobs fire much more often than that, so no other
// change moves the due time as far.
func (s *faultyStore) claims(op *core.Op) bool {
	return !op.Old.Due.IsZero() && op.New.Due.Sub(op.Old.Due) > s.faults.ttl/2
}

// completes reports whether op completes a run, which moves the record's due time back to the next
// fire time.
func (s *faultyStore) completes(op *core.Op) bool {
	return !op.New.Due.IsZero() && op.Old.Due.Sub(op.New.Due) > s.faults.ttl/4
}

// dropResponse delays the response to a call, and randomly decides whether to drop it. A response
// that is delayed beyond the end of ctx is always dropped.
func (s *faultyStore) dropResponse(ctx context.Context) bool {
	if !s.faults.armed.Load() {
		return false
	}
	if s.faults.delay > 0 && !ctxtime.Sleep(ctx, time.Duration(s.random()*float64(s.faults.delay))) {
		return true
	}
	bad := s.random() < s.faults.lose
	if bad && s.faults.lost.Add(1) == 1 {
		s.faults.log.Warn("response lost")
	}
	return bad
}

// random returns the next seeded number from 0 up to, but not including, 1.
func (s *faultyStore) random() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return float64(s.faults.random.Uint64()>>11) / (1 << 53)
}

// Get calls the store and may drop the response.
func (s *faultyStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	recs, err := s.Store.Get(ctx, q)
	return s.maybeDrop(ctx, recs, err)
}

// Due calls the store and may drop the response.
func (s *faultyStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	recs, err := s.Store.Due(ctx, q)
	return s.maybeDrop(ctx, recs, err)
}

// List calls the store and may drop the response.
func (s *faultyStore) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	recs, err := s.Store.List(ctx, q)
	return s.maybeDrop(ctx, recs, err)
}

func (s *faultyStore) maybeDrop(ctx context.Context, recs []core.Record, err error) ([]core.Record, error) {
	if err == nil && s.dropResponse(ctx) {
		return nil, errResponseLost
	}
	return recs, err
}
