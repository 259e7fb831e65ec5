package web

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// failingReads is a store that serves a limited number of reads, and fails the following ones.
type failingReads struct {
	core.Store

	left atomic.Int64
}

func readUnlessExhausted[Q, R any](ctx context.Context, s *failingReads, read func(context.Context, Q) ([]R, error), q Q) ([]R, error) {
	if s.left.Add(-1) < 0 {
		return nil, errors.New("the connection was reset")
	}
	return read(ctx, q)
}

func (s *failingReads) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	return readUnlessExhausted(ctx, s, s.Store.Get, q)
}

func (s *failingReads) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	return readUnlessExhausted(ctx, s, s.Store.Due, q)
}

func (s *failingReads) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	return readUnlessExhausted(ctx, s, s.Store.List, q)
}

func (s *failingReads) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	return readUnlessExhausted(ctx, s, s.Store.Log, q)
}

// TestHeavy_StoreErrorsNameNoOtherTeam lets the store fail at each read of each GET route.
func TestHeavy_StoreErrorsNameNoOtherTeam(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeams(t)
		for name, scope := range scopes {
			header := b.as(name, admintype.RoleViewer, scope)
			for _, r := range routeTable() {
				if r.method != http.MethodGet || r.public {
					continue
				}
				path, _ := example(&r, "ours", "work")
				for reads, failed := 0, true; failed; reads++ {
					var body string
					body, failed = b.getWithReads(path, header, reads)
					if strings.Contains(body, otherTeam) {
						t.Errorf("%s in the %s scope, after %d reads: %s", path, name, reads, body)
					}
				}
			}
		}
	})
}

// getWithReads sends a request to a new Handler whose store serves only the given number of reads.
// It returns the response's body, and reports whether the request needed more reads.
func (b *fixture) getWithReads(path string, header []string, reads int) (body string, failed bool) {
	b.t.Helper()
	store := &failingReads{Store: b.store}
	store.left.Store(int64(reads))
	logger := slog.New(slog.DiscardHandler)
	s, err := core.New(store, &core.Options{Logger: logger})
	if err != nil {
		b.t.Fatal(err)
	}
	other := fixture{t: b.t, handler: Handler(s, &Options{Trust: nobody, Logger: logger})}
	w := other.stream(http.MethodGet, path, "", header)
	return w.Body.String(), store.left.Load() < 0
}
