package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/transfer"
)

// A jobShape describes the contents of a migration's source.
type jobShape struct {
	jobs, idBytes, payloadBytes int
	tasks                       bool
	errorBytes                  int // if set, each job has failed once
}

// The estimate must cover what a real server needs, without demanding much more.
func TestRelease_MigrationSpaceEstimate(t *testing.T) {
	t.Parallel()
	targets := map[string]func(testing.TB) string{
		"redis": func(tb testing.TB) string {
			tb.Helper()
			return proctest.StartRedis(tb).URL(patientRedis)
		},
		"etcd": func(tb testing.TB) string {
			tb.Helper()
			return etcdtest.Start(tb, etcdtest.Options{NoFsync: true}).URL("timeout=1m")
		},
		"raft": func(tb testing.TB) string {
			tb.Helper()
			return "raft://" + proctest.QuietAddr(tb) + "?memory_quota=100MB&dir=" + tb.TempDir()
		},
	}
	shapes := map[string]jobShape{
		"small jobs":  {jobs: 10000, idBytes: 10},
		"large tasks": {jobs: 3000, idBytes: 26, payloadBytes: 2000, tasks: true},
		"failures":    {jobs: 3000, idBytes: 10, errorBytes: 500},
	}
	for backend, start := range targets {
		for name, shape := range shapes {
			t.Run(backend+"/"+name, func(t *testing.T) {
				t.Parallel()
				target, err := all.Openers().Open(t.Context(), start(t))
				if err != nil {
					t.Fatal(err)
				}
				defer target.Close()
				checkEstimate(t, shape.fill(t), target)
			})
		}
	}
}

func checkEstimate(t *testing.T, source, target core.Store) {
	t.Helper()
	used := func() int64 {
		space, err := admin.New(quietScheduler(t, target)).Space(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return space.Used
	}
	before := used()
	plan, err := transfer.Migrate(t.Context(), source, target, core.MigrateOptions{AllowUnserved: true})
	if err != nil {
		t.Fatal(err)
	}
	growth := used() - before
	t.Logf("the estimate is %.2f times the growth", float64(plan.Bytes)/float64(growth))
	if plan.Bytes < growth || plan.Bytes > 2*growth {
		t.Errorf("the estimate is %d bytes, but the target has grown by %d", plan.Bytes, growth)
	}
}

func quietScheduler(t *testing.T, store core.Store) *core.Scheduler {
	t.Helper()
	s, err := core.New(store, &core.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (shape jobShape) fill(t *testing.T) core.Store {
	t.Helper()
	ctx, store := t.Context(), memory.New()
	s := quietScheduler(t, store)
	payload := core.JSON(strings.Repeat("x", shape.payloadBytes))
	for i := range shape.jobs {
		id := fmt.Sprintf("%0*d", shape.idBytes, i)
		var err error
		if shape.tasks {
			_, err = s.Enqueue(ctx, core.Task{ID: id, Handler: "work", At: time.Now().Add(time.Hour), Payload: payload})
		} else {
			err = s.Put(ctx, core.Job{ID: id, Handler: "work", Schedule: core.Cron("0 3 29 2 *", "UTC"), Payload: payload})
		}
		if err == nil && shape.errorBytes > 0 {
			_, err = s.RunNow(ctx, id)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if shape.errorBytes > 0 {
		shape.failRuns(t, s)
	}
	return store
}

// failRuns runs a pod until each job has failed.
func (shape jobShape) failRuns(t *testing.T, s *core.Scheduler) {
	t.Helper()
	var started atomic.Int64
	s.Handle("work", func(context.Context, core.Run) error {
		started.Add(1)
		return errors.New(strings.Repeat("x", shape.errorBytes))
	})
	ctx, stop := context.WithCancel(t.Context())
	var pod sync.WaitGroup
	defer pod.Wait()
	defer stop()
	pod.Go(func() { _ = s.Run(ctx) })
	waitfor.Condition(t, "all jobs have run", func() bool { return started.Load() >= int64(shape.jobs) })
}
