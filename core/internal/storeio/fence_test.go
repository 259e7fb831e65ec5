package storeio_test

import (
	"context"
	"errors"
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

func TestFenceStopsAResend(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := &faultyStore{Store: memory.New()}
		conn := connect(t, store).Persistent()
		store.faults = []fault{loseRequest}
		errFenced, checks := errors.New("fenced"), 0
		conn.Fence = func(context.Context, []core.Op) error {
			checks++
			if checks > 1 {
				return errFenced
			}
			return nil
		}

		if err := conn.Update(t.Context(), appendMark("k")); !errors.Is(err, errFenced) || checks != 2 {
			t.Errorf("got %v after %d checks, want %v after 2", err, checks, errFenced)
		}
		wantStates(t, store)
	})
}

// A suspended machine's monotonic clock stands still, so only its wall clock shows the time that passed.
func TestCachedMoveExpiresDuringASuspension(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		var suspended time.Duration
		client := storeio.NewClient(store, clock.New(func() time.Time { return time.Now().Add(suspended) }), false)
		stripes, err := client.Initialize(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		err = connect(t, store).Update(t.Context(), storeio.Update{
			Keys:  []string{keyspace.MetaKey},
			Guard: storeio.Unguarded,
			Change: func(_ int, rec *core.Record, _ *meta.Move) (*core.Op, error) {
				settings := meta.Settings{Stripes: stripes, Move: &meta.Move{ID: 1, Role: meta.RoleSource}}
				return storeio.Rewrite(rec, meta.Encode(settings)), nil
			},
		})
		if err != nil {
			t.Fatal(err)
		}

		if move, err := client.CurrentMove(t.Context()); move != nil || err != nil {
			t.Fatalf("the client did not use its cache: %+v, %v", move, err)
		}
		suspended = time.Hour
		if move, err := client.CurrentMove(t.Context()); !move.Outgoing() || err != nil {
			t.Errorf("the move after the suspension is %+v: %v", move, err)
		}
	})
}

func TestCreationIsUncertainOnceTheFormatIsNewer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		newer := core.Op{Old: core.Record{Key: keyspace.MetaKey}, New: core.Record{State: []byte(`{"format":3,"stripes":64}`)}}
		if applied, err := store.Apply(t.Context(), []core.Op{newer}); err != nil || applied.Results[0].Err != nil {
			t.Fatal(applied, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		err := storeio.NewClient(store, clock.New(nil), false).ConfirmCreation(ctx)
		if !errors.Is(err, core.ErrFormat) || !errors.Is(err, core.ErrUncertain) || ctx.Err() != nil {
			t.Errorf("got %v, want ErrFormat and ErrUncertain before the deadline", err)
		}
	})
}
