package clustertest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A HighLatencyStore delays every request and can simulate an outage. During the outage, writes
// block and reads fail after three seconds.
type HighLatencyStore struct {
	core.Store

	RoundTrip time.Duration // delay of each request
	From, To  time.Time
}

func (s *HighLatencyStore) reach(ctx context.Context, timeout time.Duration) error {
	now := time.Now()
	if now.Before(s.From) || !now.Before(s.To) {
		AdvanceTime(s.RoundTrip)
		return nil
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(min(s.To.Sub(now), timeout)):
	}
	if s.To.After(time.Now()) {
		return errors.New("the store is away")
	}
	return nil
}

// Apply implements [core.Store].
func (s *HighLatencyStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if err := s.reach(ctx, time.Hour); err != nil {
		return core.Applied{}, err
	}
	return s.Store.Apply(ctx, ops)
}

// Due implements [core.Store].
func (s *HighLatencyStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	if err := s.reach(ctx, 3*time.Second); err != nil {
		return nil, err
	}
	return s.Store.Due(ctx, q)
}

// Get implements [core.Store].
func (s *HighLatencyStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if err := s.reach(ctx, 3*time.Second); err != nil {
		return nil, err
	}
	return s.Store.Get(ctx, q)
}

// A NetworkStore delays each call and each change notification like a network.
type NetworkStore struct {
	core.Store

	OneWay time.Duration
}

// Apply implements [core.Store].
func (s *NetworkStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	AdvanceTime(s.OneWay)
	defer AdvanceTime(s.OneWay)
	return s.Store.Apply(ctx, ops)
}

// Get implements [core.Store].
func (s *NetworkStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	AdvanceTime(s.OneWay)
	defer AdvanceTime(s.OneWay)
	return s.Store.Get(ctx, q)
}

// Due takes two round trips, as on Redis and etcd.
func (s *NetworkStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	AdvanceTime(s.OneWay)
	defer AdvanceTime(3 * s.OneWay)
	return s.Store.Due(ctx, q)
}

// Watch implements [core.Store].
func (s *NetworkStore) Watch(ctx context.Context, fn func(core.Change)) error {
	type notification struct {
		change  core.Change
		arrival time.Time
	}
	inTransit := make(chan notification, 10_000)
	var delivery sync.WaitGroup
	defer delivery.Wait()
	defer close(inTransit)
	delivery.Go(func() {
		for n := range inTransit {
			AdvanceTime(time.Until(n.arrival))
			fn(n.change)
		}
	})
	return s.Store.Watch(ctx, func(c core.Change) { inTransit <- notification{c, time.Now().Add(s.OneWay)} })
}

// A DistantStore takes 10 ms for each call and counts the calls.
type DistantStore struct {
	core.Store

	Calls  atomic.Int64
	Reject string      // a key whose batch is rejected as a whole
	Lose   atomic.Bool // apply writes, but lose the responses
}

// Apply implements [core.Store].
func (s *DistantStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	s.Calls.Add(1)
	<-time.After(10 * time.Millisecond)
	if slices.ContainsFunc(ops, func(op core.Op) bool { return op.Old.Key == s.Reject }) {
		return core.Applied{}, core.ErrInvalid
	}
	a, err := s.Store.Apply(context.WithoutCancel(ctx), ops)
	for i := range a.Results {
		if s.Lose.Load() {
			a.Results[i] = core.Result{Err: core.ErrUncertain}
		}
	}
	return a, err
}

// Get implements [core.Store].
func (s *DistantStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	s.Calls.Add(1)
	<-time.After(10 * time.Millisecond)
	return s.Store.Get(ctx, q)
}

// A HookedStore passes each call of Apply to a function, and counts the calls that Sync makes.
type HookedStore struct {
	core.Store

	OnApply            func(ops []core.Op, send func() (core.Applied, error)) (core.Applied, error)
	BeforeList         func()
	Scans, RecordReads atomic.Int64
}

// Apply implements [core.Store].
func (s *HookedStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	send := func() (core.Applied, error) { return s.Store.Apply(ctx, ops) }
	if s.OnApply == nil || len(ops) == 0 {
		return send()
	}
	return s.OnApply(ops, send)
}

// List implements [core.Store].
func (s *HookedStore) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	if q.Prefix == "job/" && q.After == "" {
		if s.Scans.Add(1) == 1 && s.BeforeList != nil {
			s.BeforeList()
		}
	}
	return s.Store.List(ctx, q)
}

// Get implements [core.Store].
func (s *HookedStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if len(q.Keys) == 1 && strings.HasPrefix(q.Keys[0], "sync/") {
		s.RecordReads.Add(1)
	}
	return s.Store.Get(ctx, q)
}
