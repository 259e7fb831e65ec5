package storeio_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A fault replaces one call of Apply. The apply function passes the call to the store.
type fault func(apply func() (core.Applied, error)) (core.Applied, error)

// A faultyStore injects its faults into the next writes, one each.
type faultyStore struct {
	core.Store
	faults []fault
}

func (s *faultyStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	apply := func() (core.Applied, error) { return s.Store.Apply(ctx, ops) }
	if len(s.faults) == 0 {
		return apply()
	}
	next := s.faults[0]
	s.faults = s.faults[1:]
	applied, err := next(apply)
	if len(applied.Results) == 1 {
		applied.Results = slices.Repeat(applied.Results, len(ops))
	}
	return applied, err
}

var errDown = errors.New("connection refused")

func loseRequest(func() (core.Applied, error)) (core.Applied, error) {
	return core.Applied{Results: []core.Result{{Err: core.ErrUncertain}}}, nil
}

func loseReply(apply func() (core.Applied, error)) (core.Applied, error) {
	apply()
	return loseRequest(nil)
}

func refuse(func() (core.Applied, error)) (core.Applied, error) { return core.Applied{}, errDown }

// connect returns a client that has already read the store's metadata.
func connect(t *testing.T, store core.Store) *storeio.Client {
	client := storeio.NewClient(store, clock.New(nil), false)
	if _, err := client.Initialize(t.Context()); err != nil {
		t.Fatal(err)
	}
	return client
}

// appendMark returns an update that is not idempotent, so that a repeated change shows in the records.
func appendMark(keys ...string) storeio.Update {
	return storeio.Update{Keys: keys, Change: func(i int, rec *core.Record, _ *meta.Move) (*core.Op, error) {
		if rec.Key != keys[i] {
			return nil, fmt.Errorf("record %d is %s", i, rec.Key)
		}
		return storeio.Rewrite(rec, append(slices.Clip(rec.State), 'x')), nil
	}}
}

func wantStates(t *testing.T, store core.Store, want ...string) {
	t.Helper()
	recs, err := storeio.ListAll(t.Context(), store, core.ListQuery{Prefix: "k"})
	var got []string
	for _, rec := range recs {
		got = append(got, string(rec.State))
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the states are %q (%v), want %q", got, err, want)
	}
}

func TestUpdateChangesOnce(t *testing.T) {
	outage := slices.Repeat([]fault{refuse}, 1000)
	failFast, persistent := (*storeio.Client).FailFast, (*storeio.Client).Persistent
	for name, c := range map[string]struct {
		conn   func(*storeio.Client) *storeio.Conn
		faults []fault
		err    error
		states []string
	}{
		"lost request":             {failFast, []fault{loseRequest}, nil, []string{"x"}},
		"lost reply":               {failFast, []fault{loseReply, loseReply}, nil, []string{"x"}},
		"lost reply, short outage": {failFast, []fault{loseReply, refuse, refuse}, nil, []string{"x"}},
		"lost reply, long outage":  {failFast, append([]fault{loseReply}, outage...), core.ErrUncertain, []string{"x"}},
		"short outage":             {failFast, []fault{refuse}, errDown, nil},
		"persistent, short outage": {persistent, []fault{refuse, refuse}, nil, []string{"x"}},
		"persistent, long outage":  {persistent, outage, errDown, nil},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				store := &faultyStore{Store: memory.New()}
				conn := c.conn(connect(t, store))
				store.faults = c.faults
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				err := conn.Update(ctx, appendMark("k"))
				if !errors.Is(err, c.err) || c.states == nil && errors.Is(err, core.ErrUncertain) {
					t.Errorf("Update returned %v, want %v", err, c.err)
				}
				wantStates(t, store, c.states...)
			})
		})
	}
}

// TestUpdateOfSeveralBatches has one conflict in the first batch, and loses the reply to the second.
func TestUpdateOfSeveralBatches(t *testing.T) {
	for _, withSpec := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			store := &faultyStore{Store: memory.New()}
			client := connect(t, store)
			var keys []string
			for i := range core.MaxBatch + 1 {
				keys = append(keys, fmt.Sprintf("k%04d", i))
			}
			race := func(apply func() (core.Applied, error)) (core.Applied, error) {
				if err := connect(t, store.Store).Update(t.Context(), appendMark(keys[7])); err != nil {
					t.Error(err)
				}
				return apply()
			}
			store.faults = []fault{race, loseReply}
			update := appendMark(keys...)
			update.WithSpec = withSpec
			if err := client.Update(t.Context(), update); err != nil {
				t.Fatal(err)
			}
			want := slices.Repeat([]string{"x"}, len(keys))
			want[7] = "xx"
			wantStates(t, store, want...)
		})
	}
}

// TestCreationTooLateForAMigration stalls a write until a migration has begun its last scan.
func TestCreationTooLateForAMigration(t *testing.T) {
	closing := storeio.Update{
		Keys:  []string{keyspace.MetaKey},
		Guard: storeio.Unguarded,
		Change: func(_ int, rec *core.Record, _ *meta.Move) (*core.Op, error) {
			move := &meta.Move{ID: 1, Role: meta.RoleSource, Closing: true}
			return storeio.Rewrite(rec, meta.Encode(meta.Settings{Stripes: core.DefaultStripes, Move: move})), nil
		},
	}
	for _, guard := range []storeio.Guard{storeio.SealedByMove, storeio.SharedByFleets} {
		bubble.Test(t, func(t *testing.T) {
			store := &faultyStore{Store: memory.New()}
			client := connect(t, store)
			store.faults = []fault{func(apply func() (core.Applied, error)) (core.Applied, error) {
				if err := connect(t, store.Store).Update(t.Context(), closing); err != nil {
					t.Error(err)
				}
				time.Sleep(storeio.MoveSettle)
				return loseReply(apply)
			}}
			update := appendMark("k")
			update.Guard = guard
			if err := client.Update(t.Context(), update); !errors.Is(err, core.ErrMigrated) || !errors.Is(err, core.ErrUncertain) {
				t.Errorf("guard %d: the late creation returned %v, want ErrMigrated and ErrUncertain", guard, err)
			}
			if err := client.Update(t.Context(), appendMark("k")); !errors.Is(err, core.ErrMigrated) || errors.Is(err, core.ErrUncertain) {
				t.Errorf("a later update returned %v, want only ErrMigrated", err)
			}
			wantStates(t, store, "x")
		})
	}
}
