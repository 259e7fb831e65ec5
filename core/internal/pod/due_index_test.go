package pod_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// For a job with short runs, the claim sets the index entry to the next fire time and the
// completion leaves it unchanged. A job with long runs updates the index exactly twice per run.
func TestShortRunsMoveTheIndexOnce(t *testing.T) {
	for _, c := range []struct {
		name       string
		takes      time.Duration
		every      time.Duration
		ops, still int // expected counts in twenty seconds
	}{
		{"short", 20 * time.Millisecond, time.Second, 40, 20},
		{"long", 600 * time.Millisecond, time.Second, 40, 0},
		{"seldom", 20 * time.Millisecond, 5 * time.Second, 8, 4},
		{"next fire time after the claim expires", 20 * time.Millisecond, 20 * time.Second, 2, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				k := clustertest.New(t)
				var writes, unchanged atomic.Int64 // of records in the due index
				store := connect(k, faultstore.Rule{Methods: faultstore.Apply, Before: func(call *faultstore.Call) {
					for _, op := range call.Ops {
						if op.Old.Version != 0 && !op.Old.Due.IsZero() {
							writes.Add(1)
							if op.Old.Due.Equal(op.New.Due) {
								unchanged.Add(1)
							}
						}
					}
				}})
				s, err := core.New(store, &core.Options{Logger: slog.New(slog.DiscardHandler)})
				if err != nil {
					t.Fatal(err)
				}
				s.Handle("work", func(context.Context, core.Run) error { clustertest.AdvanceTime(c.takes); return nil })
				ctx, stop := context.WithCancel(t.Context())
				k.Running.Go(func() { _ = s.Run(ctx) })
				k.Put(core.Job{ID: "j", Handler: "work", Schedule: core.Every(c.every)})
				clustertest.AdvanceTime(time.Until(time.Now().Truncate(20 * time.Second).Add(60*time.Second + 800*time.Millisecond)))
				writes.Store(0)
				unchanged.Store(0)
				clustertest.AdvanceTime(20 * time.Second)
				ops, still := int(writes.Load()), int(unchanged.Load())
				if ops != c.ops || still != c.still {
					t.Errorf("%d changes of which %d left the index alone; want %d and %d", ops, still, c.ops, c.still)
				}
				stop()
				k.Running.Wait()
			})
		})
	}
}

// A job with short runs has one run that lasts past the next fire time. That run must continue
// undisturbed. The entry is read at the fire time and its due time is corrected.
func TestRunLongerThanExpectedIsNotTakenOver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := clustertest.New(t)
		var (
			mu    sync.Mutex
			runs  int
			ended error
		)
		var stops []context.CancelFunc
		for range 2 {
			s, err := core.New(k.Store.Connect(), &core.Options{Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			s.Handle("work", func(ctx context.Context, run core.Run) error {
				mu.Lock()
				runs++
				long := runs == 5
				mu.Unlock()
				if !long {
					return nil
				}
				select {
				case <-time.After(25 * time.Second): // longer than the session TTL
				case <-ctx.Done():
				}
				mu.Lock()
				defer mu.Unlock()
				ended = ctx.Err()
				return nil
			})
			ctx, stop := context.WithCancel(t.Context())
			k.Running.Go(func() { _ = s.Run(ctx) })
			stops = append(stops, stop)
		}
		k.Put(core.Job{ID: "j", Handler: "work", Schedule: core.Every(time.Second)})
		clustertest.AdvanceTime(60*time.Second + 500*time.Millisecond)
		client, err := core.New(k.Store.Connect(), &core.Options{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		job, err := client.Job(t.Context(), "j")
		if err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		if ended != nil || job.Counts.Lost != 0 || job.Counts.SkippedOverlap < 24 || job.Counts.SkippedOverlap > 26 || !job.Counts.Balanced() {
			t.Errorf("the long run ended with %v; counts %+v", ended, job.Counts)
		}
		mu.Unlock()
		for _, stop := range stops {
			stop()
		}
		k.Running.Wait()
	})
}
