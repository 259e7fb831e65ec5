package faultstore

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

var errDown = errors.New("down")

func create(ctx context.Context, s core.Store, key string) error {
	applied, err := s.Apply(ctx, []core.Op{{Old: core.Record{Key: key}, New: core.Record{State: []byte("x")}, Announce: true}})
	if err != nil {
		return err
	}
	return applied.Results[0].Err
}

func TestFaultsOfAWrite(t *testing.T) {
	const second = time.Second
	for name, tt := range map[string]struct {
		rules  []Rule
		err    error
		stored bool
		takes  time.Duration
	}{
		"other key":      {[]Rule{{Methods: Apply, If: KeyPrefix("b"), Refuse: errDown}}, nil, true, 0},
		"switched off":   {[]Rule{{Methods: Apply, While: new(atomic.Bool), Refuse: errDown}}, nil, true, 0},
		"refused":        {[]Rule{{Methods: Apply, If: KeyPrefix("a"), Delay: second, Refuse: errDown}}, errDown, false, second},
		"refused early":  {[]Rule{{Methods: Apply, Before: func(c *Call) { c.Err = errDown }}, {Methods: Apply, Delay: second}}, errDown, false, 0},
		"request lost":   {[]Rule{{Methods: Apply, LoseRequest: true}}, core.ErrUncertain, false, 0},
		"reply lost":     {[]Rule{{Methods: Apply, ReplyDelay: second, LoseReply: true}}, core.ErrUncertain, true, second},
		"result changed": {[]Rule{{Methods: Apply, After: func(c *Call) { c.Results[0].Err = errDown }}}, errDown, true, 0},
		"delays add up":  {[]Rule{{Methods: Apply, Delay: second}, {Methods: Apply, ReplyDelay: second}}, nil, true, 2 * second},
	} {
		bubble.Test(t, func(t *testing.T) {
			inner, began := memory.New(), time.Now()
			err := create(t.Context(), Wrap(inner, tt.rules...), "a")
			recs, _ := inner.Get(t.Context(), core.GetQuery{Keys: []string{"a"}})
			if stored, took := recs[0].Version != 0, time.Since(began); !errors.Is(err, tt.err) || stored != tt.stored || took != tt.takes {
				t.Errorf("%s: error %v, stored %t, took %v; want %v, %t, %v", name, err, stored, took, tt.err, tt.stored, tt.takes)
			}
		})
	}
}

func TestRuleMatchesOnlyItsMethod(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // makes Watch return
	last := func(_ any, err error) error { return err }
	for method := Apply; method <= Watch; method <<= 1 {
		s := Wrap(memory.New(), Rule{Methods: method, Refuse: errDown})
		for called, err := range map[Method]error{
			Apply:        last(s.Apply(ctx, nil)),
			Get:          last(s.Get(ctx, core.GetQuery{})),
			Due:          last(s.Due(ctx, core.DueQuery{})),
			List:         last(s.List(ctx, core.ListQuery{})),
			Log:          last(s.Log(ctx, core.LogQuery{})),
			OpenSession:  last(s.OpenSession(ctx, core.Session{})),
			RenewSession: last(s.RenewSession(ctx, core.Session{})),
			EndSession:   s.EndSession(ctx, "a", 1),
			Sessions:     last(s.Sessions(ctx)),
			Watch:        s.Watch(ctx, func(core.Change) {}),
		} {
			if errors.Is(err, errDown) != (called == method) {
				t.Errorf("with a rule for %b, method %b returned %v", method, called, err)
			}
		}
		if err := last(s.(core.DueCounter).CountDue(ctx, core.DueQuery{})); errors.Is(err, errDown) != (method == Due) {
			t.Errorf("with a rule for %b, CountDue returned %v", method, err)
		}
	}
}

func TestNotificationsAreDelayedOrDropped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var (
			deaf    atomic.Bool
			dropped atomic.Int64
			got     []string
			watch   sync.WaitGroup
		)
		s := Wrap(memory.New(), Rule{Methods: Notify, Delay: time.Second}, Rule{Methods: Notify, While: &deaf, Count: &dropped, LoseRequest: true})
		began := time.Now()
		watch.Go(func() {
			s.Watch(t.Context(), func(c core.Change) { got = append(got, c.Key+" "+time.Since(began).String()) })
		})
		synctest.Wait()
		for _, key := range []string{"a", "b", "c"} {
			create(t.Context(), s, key)
			time.Sleep(400 * time.Millisecond)
		}
		time.Sleep(400 * time.Millisecond) // only c is still in transit
		deaf.Store(true)
		s.Close()
		watch.Wait()
		if want := []string{"a 1s", "b 1.4s"}; !slices.Equal(got, want) || dropped.Load() != 1 {
			t.Errorf("received %q and dropped %d, want %q and 1", got, dropped.Load(), want)
		}
	})
}

func TestWrapKeepsTheOptionalInterfaces(t *testing.T) {
	plain := Bare(memory.New())
	for _, inner := range []core.Store{plain, memory.New(), etcdStore{}, raftStore{}, redisStore{}} {
		if got, want := optional(Wrap(Wrap(inner))), optional(inner); got != want {
			t.Errorf("the wrapper of %T has the interfaces %v, want %v", inner, got, want)
		}
	}
	if epoch, err := Wrap(memory.New()).(core.Adopter).Adopt(t.Context()); epoch == "" || err != nil {
		t.Errorf("Adopt = %q, %v", epoch, err)
	}

	defer func() {
		if recover() == nil {
			t.Error("Wrap has accepted a combination of interfaces that it cannot forward")
		}
	}()
	Wrap(struct {
		core.Store
		core.DueSampler
	}{})
}
