package faultstore

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
)

// maxInTransit is the number of delayed notifications above which the wrapped store has to wait.
const maxInTransit = 10_000

// A store applies the rules to the required methods of [core.Store].
type store struct {
	inner core.Store
	rules []Rule
}

// do runs a call. It returns the zero value if the store or a rule has failed the call.
func do[T any](s *store, c *Call, send func() (T, error)) (T, error) {
	var reply, zero T
	c.run(s.rules, func() { reply, c.Err = send() })
	if c.Err != nil {
		return zero, c.Err
	}
	return reply, nil
}

// read is like do for a call that returns records.
func read[Q any](s *store, c *Call, q Q, send func(context.Context, Q) ([]core.Record, error)) ([]core.Record, error) {
	if c.run(s.rules, func() { c.Records, c.Err = send(c.Ctx, q) }); c.Err != nil {
		return nil, c.Err
	}
	return c.Records, nil
}

func (s *store) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	c := &Call{Ctx: ctx, Method: Apply, Ops: ops, Keys: make([]string, len(ops))}
	for i := range ops {
		c.Keys[i] = ops[i].Old.Key
	}
	applied, err := do(s, c, func() (core.Applied, error) {
		applied, err := s.inner.Apply(c.Ctx, ops)
		c.Results = applied.Results
		return applied, err
	})
	if err == nil {
		applied.Results = c.Results
	}
	return applied, err
}

func (s *store) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	return read(s, &Call{Ctx: ctx, Method: Get, Keys: q.Keys}, q, s.inner.Get)
}

func (s *store) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	return read(s, &Call{Ctx: ctx, Method: Due, Due: q}, q, s.inner.Due)
}

func (s *store) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	return read(s, &Call{Ctx: ctx, Method: List, List: q}, q, s.inner.List)
}

func (s *store) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	c := &Call{Ctx: ctx, Method: Log, Keys: []string{q.Key}}
	if c.run(s.rules, func() { c.Entries, c.Err = s.inner.Log(c.Ctx, q) }); c.Err != nil {
		return nil, c.Err
	}
	return c.Entries, nil
}

func (s *store) OpenSession(ctx context.Context, session core.Session) (core.Session, error) {
	c := &Call{Ctx: ctx, Method: OpenSession}
	return do(s, c, func() (core.Session, error) { return s.inner.OpenSession(c.Ctx, session) })
}

func (s *store) RenewSession(ctx context.Context, session core.Session) (core.Session, error) {
	c := &Call{Ctx: ctx, Method: RenewSession}
	return do(s, c, func() (core.Session, error) { return s.inner.RenewSession(c.Ctx, session) })
}

func (s *store) EndSession(ctx context.Context, id string, heartbeat uint64) error {
	c := &Call{Ctx: ctx, Method: EndSession}
	c.run(s.rules, func() { c.Err = s.inner.EndSession(c.Ctx, id, heartbeat) })
	return c.Err
}

func (s *store) Sessions(ctx context.Context) ([]core.Session, error) {
	c := &Call{Ctx: ctx, Method: Sessions}
	if c.run(s.rules, func() { c.Sessions, c.Err = s.inner.Sessions(c.Ctx) }); c.Err != nil {
		return nil, c.Err
	}
	return c.Sessions, nil
}

func (s *store) Watch(ctx context.Context, fn func(core.Change)) error {
	deliver := func(c *Call) { c.run(s.rules, func() { fn(c.Change) }) }
	receive := deliver
	if slices.ContainsFunc(s.rules, func(r Rule) bool { return r.Methods&Notify != 0 && r.Delay > 0 }) {
		inTransit := make(chan *Call, maxInTransit)
		var delivery sync.WaitGroup
		defer delivery.Wait()
		defer close(inTransit)
		delivery.Go(func() {
			for c := range inTransit {
				deliver(c)
			}
		})
		receive = func(c *Call) { inTransit <- c }
	}
	c := &Call{Ctx: ctx, Method: Watch}
	c.run(s.rules, func() {
		c.Err = s.inner.Watch(c.Ctx, func(change core.Change) {
			receive(&Call{Ctx: ctx, Method: Notify, Change: change, notified: time.Now()})
		})
	})
	return c.Err
}

func (s *store) Close() error { return s.inner.Close() }
