package transfer_test

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

// A pod and an idle server keep their connections while the store is lost and restored.
func TestClientsOutliveARestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), newSite(t, core.Options{}).start()
		server, err := core.New(s.store.Connect(), nil)
		must(t, err)
		must(t, server.Put(ctx, job("tick", core.Every(time.Second), "")))
		file := s.backup()
		time.Sleep(10 * time.Second)
		s.store.Empty()
		time.Sleep(10 * time.Second)
		before := len(s.ran("tick"))
		_, err = transfer.Restore(ctx, s.store.Connect(), bytes.NewReader(file), transfer.RestoreOptions{})
		must(t, err)
		time.Sleep(time.Minute)
		if err := server.Put(ctx, job("new", core.Manual(), "")); err != nil {
			t.Errorf("the server's first call: %v", err)
		}
		runs := s.ran("tick")
		if len(runs) < before+55 || !runs[before].Fire.After(runs[before-1].Fire) {
			t.Errorf("the pod ran the job %d times before the restore, and %d times in all", before, len(runs))
		}
	})
}

// A restore that cannot have replaced the lost data does not stand in for an adoption. After the adoption,
// the server's first call succeeds.
func TestServerWaitsForOneAdoption(t *testing.T) {
	for name, afterLoss := range map[string]func(s *site, file []byte, meta core.Record){
		"a rollback brings back the record of an earlier restore": func(s *site, _ []byte, meta core.Record) {
			_, err := s.store.Apply(s.t.Context(), []core.Op{{Old: core.Record{Key: meta.Key}, New: meta}})
			must(s.t, err)
		},
		"a merge adds to jobs that may be outdated": func(s *site, file []byte, _ core.Record) {
			client, err := core.New(s.store, nil)
			must(s.t, err)
			must(s.t, client.Put(s.t.Context(), job("outdated", core.Manual(), "")))
			_, err = s.restore(file, transfer.RestoreOptions{Merge: true})
			must(s.t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx, s := t.Context(), newSite(t, core.Options{})
				file := s.backup()
				_, err := s.restore(file, transfer.RestoreOptions{})
				must(t, err)
				meta, err := s.store.Get(ctx, core.GetQuery{Keys: []string{"belfry"}})
				must(t, err)
				_, err = s.store.Adopt(ctx)
				must(t, err)
				store := &followingStore{Store: s.store.Connect()}
				server, err := core.New(store, nil)
				must(t, err)
				must(t, server.Put(ctx, job("a", core.Manual(), "")))

				time.Sleep(time.Minute)
				s.store.Empty()
				s.store = s.store.Connect()
				afterLoss(s, file, meta[0])
				wantError(t, server.Put(ctx, job("b", core.Manual(), "")), core.ErrEpoch, "")
				_, err = s.store.Adopt(ctx)
				must(t, err)
				store.switching.Store(true)
				must(t, server.Put(ctx, job("b", core.Manual(), "")))
			})
		})
	}
}

// A followingStore rejects one more call after an adoption, as the stores with a server do.
type followingStore struct {
	*memory.Store

	switching atomic.Bool
}

func (s *followingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if s.switching.Swap(false) {
		return core.Applied{}, core.ErrEpoch
	}
	return s.Store.Apply(ctx, ops)
}
