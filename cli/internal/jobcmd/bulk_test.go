package jobcmd

import (
	"context"
	"errors"
	"io"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// TestBulkCountsMatchTheStore stops a bulk pause twice, and then lets it finish.
func TestBulkCountsMatchTheStore(t *testing.T) {
	t.Parallel()
	const jobs = 2000
	env, store := new(cmdutil.Env), memory.New()
	defer store.Close()
	s, err := env.NewClient(store)
	if err != nil {
		t.Fatal(err)
	}
	for i := range jobs {
		if err := s.Put(t.Context(), core.Job{ID: strconv.Itoa(i), Schedule: core.Every(time.Hour)}); err != nil {
			t.Fatal(err)
		}
	}
	b, left := bulkPause("", time.Time{}), jobs
	for _, cause := range []error{context.Canceled, io.ErrUnexpectedEOF, nil} {
		var ids, after cmdutil.IDList
		if _, err := b.find(t.Context(), env, s, core.JobQuery{}, &ids); err != nil || ids.Len != left {
			t.Fatalf("found %d jobs, want %d: %v", ids.Len, left, err)
		}
		ctx, interrupt := context.WithCancel(t.Context())
		var calls atomic.Int32
		r, unknown := bulkReport{Remaining: ids.Len}, 0
		err := r.applyAll(ctx, &ids, new(cmdutil.Progress), func(id string) error {
			switch n := calls.Add(1); {
			case n < 300 || cause == nil:
			case errors.Is(cause, context.Canceled):
				interrupt()
			default:
				return cause
			}
			return b.apply(t.Context(), s, id)
		})
		if interrupt(); errors.Is(cause, io.ErrUnexpectedEOF) {
			unknown = int(calls.Load()) - 299
		}
		if _, err := b.find(t.Context(), env, s, core.JobQuery{}, &after); err != nil {
			t.Fatal(err)
		}
		if !errors.Is(err, cause) || r.Changed != left-after.Len || r.Unknown != unknown || r.Remaining+r.Unknown != after.Len {
			t.Errorf("after %v: got %+v and %v, but %d of %d jobs are not paused", cause, r, err, after.Len, left)
		}
		left = after.Len
	}
}
