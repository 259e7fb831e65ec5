package migration

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A fleet is the pods of one store, and a client that enqueues tasks.
type fleet struct {
	client    *core.Scheduler
	stopTasks func()
	stop      func()
}

// startFleet starts two pods that declare the ledger's jobs, as the pods of a service do. connect opens
// a connection to the fleet's store.
func startFleet(t *testing.T, l *ledger, name string, standby bool, connect func() core.Store) *fleet {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var pods, tasks sync.WaitGroup
	f := &fleet{}
	for i := range 2 {
		s, err := core.New(connect(), &core.Options{
			Name: fmt.Sprint(name, "-", i), Standby: standby, Concurrency: 2000, Drain: 2 * time.Second, Logger: slog.New(slog.DiscardHandler),
			OnEvent: l.observe, SessionTTL: l.sessionTTL,
		})
		must(t, err)
		l.register(s, name)
		_, err = s.Sync(ctx, "workload", l.jobs(), nil)
		must(t, err)
		pods.Go(func() { _ = s.Run(ctx) })
		waitfor.Condition(t, "the pod has a session", func() bool { return s.Session() != "" })
		f.client = s
	}
	enqueuing, stopTasks := context.WithCancel(ctx)
	tasks.Go(func() { l.enqueue(enqueuing, f.client, name) })
	f.stopTasks = func() { stopTasks(); tasks.Wait() }
	f.stop = func() { f.stopTasks(); cancel(); pods.Wait() }
	t.Cleanup(f.stop)
	return f
}

// checkMoved checks that the jobs are in the store of to, with their counts and histories, and that
// the store of from rejects writes.
func checkMoved(t *testing.T, l *ledger, from, to *fleet) {
	t.Helper()
	ctx := t.Context()
	if err := from.client.Put(ctx, core.Job{ID: "late", Schedule: core.Manual()}); !errors.Is(err, core.ErrMigrated) {
		t.Errorf("a new job in the old store: %v", err)
	}
	if err := from.client.Pause(ctx, "up", "", time.Time{}); !errors.Is(err, core.ErrMigrated) {
		t.Errorf("a pause in the old store: %v", err)
	}
	if m, err := admin.New(to.client).Migration(ctx); m != nil || err != nil {
		t.Errorf("the new store is not in normal operation: %+v, %v", m, err)
	}
	for _, id := range []string{"up", "retry", "grouped-0"} {
		j, err := to.client.Job(ctx, id)
		must(t, err)
		if fires := uint64(j.Next.Sub(l.from) / time.Second); j.Counts.Fires != fires || j.Counts.Succeeded+j.Counts.Pending != fires {
			t.Errorf("%s has had %d fire times, but its counts are %+v", id, fires, j.Counts)
		}
		for _, o := range j.Recent[:len(j.Recent)-1] { // a new outcome may be replacing the oldest one
			if id == "retry" && len(o.Attempts.All()) == 0 {
				t.Errorf("the outcome of %v has lost its history", o.Trigger)
			}
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
