package bench

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/belfry-io/belfry/core"
)

// calls counts the store calls that pods have made.
type calls struct {
	Apply     int64 `json:"apply"`
	Ops       int64 `json:"ops"`       // operations in the Apply calls
	Conflicts int64 `json:"conflicts"` // operations rejected by a version conflict
	Uncertain int64 `json:"uncertain"` // operations whose response was lost
	Due       int64 `json:"due"`
	Entries   int64 `json:"entries"` // records returned by the Due calls
	Get       int64 `json:"get"`
	Sessions  int64 `json:"sessions"` // calls that open, renew or list sessions
}

func (c calls) plus(d calls) calls {
	return calls{
		Apply: c.Apply + d.Apply, Ops: c.Ops + d.Ops, Conflicts: c.Conflicts + d.Conflicts, Uncertain: c.Uncertain + d.Uncertain,
		Due: c.Due + d.Due, Entries: c.Entries + d.Entries, Get: c.Get + d.Get, Sessions: c.Sessions + d.Sessions,
	}
}

// requests returns the total number of calls.
func (c calls) requests() int64 { return c.Apply + c.Due + c.Get + c.Sessions }

// A countingStore wraps a store and counts the calls to it. Events from package core also report
// conflicts, but subscribing to them would create events for every trigger and distort the
// measurement.
type countingStore struct {
	core.Store

	apply, ops, conflicts, uncertain, due, entries, get, sessions atomic.Int64
}

// take returns the calls since the previous take.
func (c *countingStore) take() calls {
	return calls{
		Apply: c.apply.Swap(0), Ops: c.ops.Swap(0), Conflicts: c.conflicts.Swap(0), Uncertain: c.uncertain.Swap(0),
		Due: c.due.Swap(0), Entries: c.entries.Swap(0), Get: c.get.Swap(0), Sessions: c.sessions.Swap(0),
	}
}

// Apply calls the wrapped store. It counts the call and the number of operations. It also counts
// conflicts and uncertain results.
func (c *countingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	a, err := c.Store.Apply(ctx, ops)
	c.apply.Add(1)
	c.ops.Add(int64(len(ops)))
	for i := range a.Results {
		switch err := a.Results[i].Err; {
		case err == nil:
		case errors.Is(err, core.ErrConflict):
			c.conflicts.Add(1)
		case errors.Is(err, core.ErrUncertain):
			c.uncertain.Add(1)
		}
	}
	return a, err
}

// Due calls the wrapped store. It counts the call and the number of records returned.
func (c *countingStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	c.due.Add(1)
	recs, err := c.Store.Due(ctx, q)
	c.entries.Add(int64(len(recs)))
	return recs, err
}

// Get calls the wrapped store and counts the call.
func (c *countingStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	c.get.Add(1)
	return c.Store.Get(ctx, q)
}

// OpenSession calls the wrapped backend and counts the call.
func (c *countingStore) OpenSession(ctx context.Context, s core.Session) (core.Session, error) {
	c.sessions.Add(1)
	return c.Store.OpenSession(ctx, s)
}

// RenewSession calls the wrapped backend and counts the call.
func (c *countingStore) RenewSession(ctx context.Context, s core.Session) (core.Session, error) {
	c.sessions.Add(1)
	return c.Store.RenewSession(ctx, s)
}

// Sessions calls the wrapped backend and counts the call.
func (c *countingStore) Sessions(ctx context.Context) ([]core.Session, error) {
	c.sessions.Add(1)
	return c.Store.Sessions(ctx)
}
