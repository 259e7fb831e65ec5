package faultstore

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/belfry-io/belfry/core"
)

// Wrap returns a store that applies the rules to the calls of inner.
//
// The result has exactly the optional interfaces of inner, such as [core.DueCounter].
// Go cannot assemble a method set at run time, so Wrap
// chooses from one type for each backend and one without optional interfaces. It panics if inner
// has another combination. To hide the optional interfaces, pass the result of [Bare].
func Wrap(inner core.Store, rules ...Rule) core.Store {
	s := &store{inner, slices.Clone(rules)}
	shared, _ := core.As[everyBackend](inner)
	space, _ := core.As[core.SpaceReporter](inner)
	members, _ := core.As[core.MemberReporter](inner)
	counter, _ := core.As[core.DueCounter](inner)
	sampler, _ := core.As[core.DueSampler](inner)

	memory := memoryStore{s, shared, dueCounter{s, counter}}
	for _, candidate := range []core.Store{
		s,
		memory,
		etcdStore{s, shared, space},
		raftStore{memory, space, members},
		redisStore{memory, space, dueSampler{s, sampler}},
	} {
		if optional(candidate) == optional(inner) {
			return candidate
		}
	}
	panic(fmt.Sprintf("faultstore: no wrapper has the optional interfaces of %T; add one to Wrap", inner))
}

// Bare hides the optional interfaces of a store.
func Bare(inner core.Store) core.Store {
	type bare interface{ core.Store }
	return struct{ bare }{inner}
}

// CountReads wraps a store so that tests can check that a cost is bounded. It adds one to reads for
// each read call, and one for each record or entry that the call returns. The result has none of the
// optional interfaces, whose reads it could not count.
func CountReads(inner core.Store, reads *atomic.Int64) core.Store {
	return Wrap(Bare(inner), Rule{
		Methods: Get | Due | List | Log,
		After:   func(c *Call) { reads.Add(int64(1 + len(c.Records) + len(c.Entries))) },
	})
}

// optional reports which of the optional interfaces s has.
func optional(s core.Store) [9]bool {
	return [...]bool{
		is[core.Adopter](s), is[core.Checker](s), is[core.DueCounter](s), is[core.DueSampler](s),
		is[core.IncidentRewriter](s), is[core.MemberReporter](s), is[core.Rejoiner](s),
		is[core.RollbackReporter](s), is[core.SpaceReporter](s),
	}
}

func is[T any](s core.Store) bool {
	_, ok := core.As[T](s)
	return ok
}

type everyBackend interface {
	core.Checker
	core.IncidentRewriter
	core.Rejoiner
	core.RollbackReporter
}

type memoryStore struct {
	*store
	everyBackend
	dueCounter
}

type etcdStore struct {
	*store
	everyBackend
	core.SpaceReporter
}

type raftStore struct {
	memoryStore
	core.SpaceReporter
	core.MemberReporter
}

type redisStore struct {
	memoryStore
	core.SpaceReporter
	dueSampler
}

type dueCounter struct {
	outer   *store
	counter core.DueCounter
}

func (d dueCounter) CountDue(ctx context.Context, q core.DueQuery) (int, error) {
	c := &Call{Ctx: ctx, Method: Due, Due: q}
	return do(d.outer, c, func() (int, error) { return d.counter.CountDue(c.Ctx, q) })
}

type dueSampler struct {
	outer   *store
	sampler core.DueSampler
}

func (d dueSampler) SampleDue(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	return read(d.outer, &Call{Ctx: ctx, Method: Due, Due: q}, q, d.sampler.SampleDue)
}
