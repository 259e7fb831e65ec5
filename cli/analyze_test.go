package cli_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli"
	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// isolatedStore is a correct store that hides other pods' sessions. Every pod then tries to claim
// every trigger, and only compare-and-set prevents duplicate runs.
type isolatedStore struct {
	core.Store

	own *sync.Map
}

func (s isolatedStore) OpenSession(ctx context.Context, sess core.Session) (core.Session, error) {
	s.own.Store(sess.ID, true)
	return s.Store.OpenSession(ctx, sess)
}

func (s isolatedStore) Sessions(ctx context.Context) ([]core.Session, error) {
	all, err := s.Store.Sessions(ctx)
	return slices.DeleteFunc(all, func(sess core.Session) bool { _, own := s.own.Load(sess.ID); return !own }), err
}

// noCASStore is a broken store whose compare-and-set always succeeds.
type noCASStore struct{ core.Store }

func (s noCASStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	for i := range ops {
		recs, err := s.Get(ctx, core.GetQuery{Keys: []string{ops[i].Old.Key}})
		if err != nil {
			return core.Applied{}, err
		}
		ops[i].Old.Version = recs[0].Version
	}
	return s.Store.Apply(ctx, ops)
}

// lossyIndexStore is a broken store whose due index omits one stripe in eight.
type lossyIndexStore struct{ *memory.Store }

func (s lossyIndexStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	var kept []int
	for _, stripe := range q.Stripes {
		if stripe%8 != 0 {
			kept = append(kept, stripe)
		}
	}
	if q.Stripes = kept; len(kept) == 0 {
		return nil, nil
	}
	return s.Store.Due(ctx, q)
}

// TestAnalyzeSeesBrokenStores runs four pods on correct and deliberately broken stores. It checks
// that "belfry analyze" exits with 0 for the correct stores and 1 for the broken stores.
func TestAnalyzeSeesBrokenStores(t *testing.T) {
	for _, c := range []struct {
		name string
		wrap func(*memory.Store) core.Store
		exit int
		want string
	}{
		{"correct", func(s *memory.Store) core.Store { return s }, cli.ExitOK, "No trigger missing"},
		{"pods do not see each other", func(s *memory.Store) core.Store { return isolatedStore{s, new(sync.Map)} }, cli.ExitOK, "No trigger missing"},
		{"and compare-and-set always succeeds", func(s *memory.Store) core.Store { return noCASStore{isolatedStore{s, new(sync.Map)}} }, cli.ExitFailed, "❌"},
		{"due index loses entries", func(s *memory.Store) core.Store { return lossyIndexStore{s} }, cli.ExitFailed, "❌"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			bubble.Test(t, func(t *testing.T) {
				writer := evidence.NewWriter(dir)
				shared := memory.New()
				stop := startPods(t, shared, writer, c.wrap)
				time.Sleep(3 * time.Second)
				putJobs(t, shared, dir)
				time.Sleep(25 * time.Second)
				stop()
				if err := writer.Close(); err != nil {
					t.Fatal(err)
				}
				var out, errs bytes.Buffer
				code := cli.Main(t.Context(), []string{"analyze", dir}, cli.Config{Stdout: &out, Stderr: &errs})
				if code != c.exit || !bytes.Contains(out.Bytes(), []byte(c.want)) {
					t.Errorf("analyze exited with %d, want %d:\n%s%s", code, c.exit, &out, &errs)
				}
			})
		})
	}
}

// startPods starts four pods that record their runs in the execution log. It returns a function
// that stops them.
func startPods(t *testing.T, shared *memory.Store, writer *evidence.Writer, wrap func(*memory.Store) core.Store) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var pods sync.WaitGroup
	for i := range 4 {
		s, err := core.New(wrap(shared.Connect()), &core.Options{
			Name: fmt.Sprint("pod-", i), Logger: slog.New(slog.DiscardHandler), OnEvent: func(core.Event) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		s.Handle(handlers.NameRecord, handlers.Record(writer))
		pods.Go(func() { _ = s.Run(ctx) })
	}
	return func() {
		cancel()
		pods.Wait()
	}
}

// putJobs creates 60 jobs that fire for 15 seconds. One job fires every 700 ms, and the others fire
// every second.
func putJobs(t *testing.T, shared *memory.Store, dir string) {
	t.Helper()
	client, err := core.New(shared.Connect(), nil)
	if err != nil {
		t.Fatal(err)
	}
	run := evidence.Run{ID: "test", Started: time.Now(), Pods: 4}
	from, to := time.Now().Add(2*time.Second), time.Now().Add(17*time.Second)
	for i := range 60 {
		schedule := core.Every(time.Second).From(time.UnixMilli(int64(17 * i)))
		if i == 0 {
			schedule = core.Every(700 * time.Millisecond)
		}
		job := core.Job{ID: fmt.Sprint("job-", i), Handler: handlers.NameRecord, Schedule: schedule, NotBefore: from, NotAfter: to}
		if err := client.Put(t.Context(), job); err != nil {
			t.Fatal(err)
		}
		run.Jobs = append(run.Jobs, evidence.Job{Job: job.ID, Schedule: schedule.String(), From: from, To: to, Attempts: 1})
	}
	if err := evidence.WriteJobs(dir, run); err != nil {
		t.Fatal(err)
	}
}
