package backendtest

import (
	"context"
	"testing"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

// A lossyStore loses every second response to Apply, either before or after it applies the batch.
type lossyStore struct {
	*memory.Store

	calls int
	after bool
}

func (f *lossyStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	f.calls++
	lost := f.calls%2 == 1
	if lost && !f.after {
		return uncertainResults(len(ops)), nil
	}
	a, err := f.Store.Apply(ctx, ops)
	if lost && err == nil {
		return uncertainResults(len(ops)), nil
	}
	return a, err
}

func uncertainResults(n int) core.Applied {
	a := core.Applied{Results: make([]core.Result, n)}
	for i := range a.Results {
		a.Results[i].Err = core.ErrUncertain
	}
	return a
}

// TestLostResponsesAreResolved checks that a lost response does not fail a case that needs a write
// to succeed.
func TestLostResponsesAreResolved(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]bool{"before": false, "after": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := &env{ctx: t.Context()}
			s := &lossyStore{Store: memory.New(), after: after}
			made := e.mustApply(s, create(record("k")))
			if err := e.wantRecords(s, made); err != nil {
				t.Error(err)
			}
			e.mustApply(s, remove(made))
			if err := e.wantRecords(s, core.Record{Key: "k"}); err != nil {
				t.Error(err)
			}
		})
	}
}
