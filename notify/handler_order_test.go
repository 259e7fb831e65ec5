package notify

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

func TestHandlerGetsTheNoticesOfAJobInOrder(t *testing.T) {
	t.Parallel()
	for _, each := range []bool{false, true} {
		t.Run(fmt.Sprint("each=", each), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				var repaired atomic.Bool
				r := &rig{t: t, store: memory.New(), got: map[string][]Notice{}}
				r.s = startPod(t, r.store, func() bool { return true }, func(s *core.Scheduler) {
					s.Handle("page", func(ctx context.Context, run core.Run) error {
						var m Message
						err := run.Payload.Decode(&m)
						if m.Title == "a failed" && !repaired.Load() {
							<-ctx.Done()
							return ctx.Err()
						}
						r.accept("page", &m)
						return err
					})
				})
				r.n = notifier(t, r.store, r.s, Receiver{Handler: "page", Each: each, Timeout: 3 * time.Second})
				r.sendNotices(Notice{Job: "a", Kind: Failing})
				r.sendNotices(Notice{Job: "a", Kind: Recovered}, Notice{Job: "b", Kind: Failing})
				r.sendNotices(Notice{Job: "b", Kind: Recovered}, Notice{Job: "a", Kind: Overdue})
				r.wantLines("page", "b failed", "b recovered")

				repaired.Store(true)
				for range 20 {
					r.sendNotices()
				}
				r.wantLines("page", "b failed", "b recovered", "a failed", "a recovered", "a is overdue")
				m, err := r.n.load(t.Context())
				r.must(err)
				if len(m.Deliveries["1"]) > 0 {
					t.Errorf("these deliveries are still open: %v", m.Deliveries)
				}
			})
		})
	}
}

// A running delivery stays in the old backend, while the queues move at the start of the migration.
func TestHandlerGetsNoticesInOrderDuringAMigration(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		receiver := Receiver{Handler: "page"}
		to := newRig(t, receiver)
		from := &rig{t: t, store: memory.New()}
		blocked, release := context.WithCancel(t.Context())
		defer release()
		from.s = startPod(t, from.store, func() bool { return true }, func(s *core.Scheduler) {
			s.Handle("page", func(_ context.Context, run core.Run) error {
				<-blocked.Done()
				var m Message
				err := run.Payload.Decode(&m)
				to.accept("page", &m)
				return err
			})
		})
		from.n = notifier(t, from.store, from.s, receiver)
		from.sendNotices(Notice{Job: "a", Kind: Failing})

		migrated := make(chan error, 1)
		go func() {
			_, err := transfer.Migrate(t.Context(), from.s.Store(), to.s.Store(), core.MigrateOptions{})
			migrated <- err
		}()
		time.Sleep(checkInterval)
		to.sendNotices(Notice{Job: "a", Kind: Recovered}, Notice{Job: "b", Kind: Failing})
		to.wantLines("page", "b failed")

		release()
		to.must(<-migrated)
		to.sendNotices()
		to.wantLines("page", "b failed", "a failed", "a recovered")
	})
}

// sendNotices queues notices for the first receiver, runs the notifier and waits for the next check.
func (r *rig) sendNotices(notices ...Notice) {
	r.t.Helper()
	m, err := r.n.load(r.t.Context())
	r.must(err)
	m.push("1", notices)
	r.must(r.n.save(r.t.Context(), m))
	r.run("")
	<-time.After(checkInterval) // simulated time
}

func (r *rig) wantLines(host string, want ...string) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	got := make([]string, len(r.got[host]))
	for i := range got {
		got[i] = r.got[host][i].line()
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("%s got %q, want %q", host, got, want)
	}
}
