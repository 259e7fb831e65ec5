package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/transfer"
)

func TestMigrateRefusesASmallRedis(t *testing.T) {
	t.Parallel()
	old, small := proctest.StartRedis(t), proctest.StartRedis(t)
	from, to := old.URL(patientRedis), small.URL(patientRedis)
	mustRun(t, from, "task", "enqueue", "--id", "one", "log")
	mustRun(t, to, "job", "list")
	limitRedis(t, small, 1)
	code, out, errs := run(t, "", "migrate", "--from", from, "--to", to, "--allow-unserved", "--yes")
	if code == ExitOK || !strings.Contains(out, "problem: the target has too little space") {
		t.Errorf("belfry migrate: exit code %d\n%s%s", code, out, errs)
	}
	mustRun(t, from, "task", "enqueue", "--id", "two", "log")
}

func limitRedis(t *testing.T, r *proctest.Redis, bytes int) {
	t.Helper()
	if got := r.Command(fmt.Sprint("CONFIG SET maxmemory ", bytes)); !strings.HasPrefix(got, "+OK") {
		t.Error(got)
	}
}

// A fillingStore writes only the job "first" of a batch that also has the job "second". It then calls fill,
// and passes the whole batch on.
type fillingStore struct {
	core.Store

	fill func()
}

func (s fillingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if len(ops) == 2 && ops[0].Old.Key == "job/first" {
		if _, err := s.Store.Apply(ctx, ops[:1]); err != nil {
			return core.Applied{}, err
		}
		s.fill()
	}
	return s.Store.Apply(ctx, ops)
}

// TestRelease_MoveBackFromAFullServer fills a real server when one of two jobs has arrived there.
func TestRelease_MoveBackFromAFullServer(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) (url string, setFull func(bool)){
		"redis": func(t *testing.T) (string, func(bool)) {
			t.Helper()
			r := proctest.StartRedis(t)
			return r.URL(patientRedis), func(full bool) { limitRedis(t, r, map[bool]int{true: 1}[full]) }
		},
		"etcd": func(t *testing.T) (string, func(bool)) {
			t.Helper()
			e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
			return e.URL("timeout=1m"), func(full bool) {
				if err := e.SetFull(t.Context(), full); err != nil {
					t.Error(err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := proctest.StartRedis(t).URL(patientRedis)
			target, setFull := start(t)
			migrateUntilFull(t, old, target, setFull)

			mustRun(t, "", "migrate", "--from", target, "--to", old, "--allow-unserved", "--yes")
			wantJobs := func(url string) {
				t.Helper()
				if out := mustRun(t, url, "job", "list"); !strings.Contains(out, "first") || !strings.Contains(out, "second") {
					t.Errorf("belfry job list printed\n%s", out)
				}
			}
			wantJobs(old)
			setFull(false)
			if _, out, _ := run(t, target, "job", "list"); strings.Contains(out, "first") {
				t.Errorf("the full server has kept a job:\n%s", out)
			}
			mustRun(t, "", "migrate", "--from", old, "--to", target, "--allow-unserved", "--yes")
			wantJobs(target)
		})
	}
}

// migrateUntilFull stores two jobs and migrates them. They are in one batch, because no pod runs them.
func migrateUntilFull(t *testing.T, old, target string, setFull func(bool)) {
	t.Helper()
	var stores [2]core.Store
	for i, url := range []string{old, target} {
		store, err := all.Openers().Open(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = store.Close() })
		stores[i] = store
	}
	for _, id := range []string{"first", "second"} {
		mustRun(t, old, "job", "add", id, "--handler", "log", "--every", "1h")
	}
	_, err := transfer.Migrate(t.Context(), stores[0], fillingStore{stores[1], func() { setFull(true) }}, core.MigrateOptions{AllowUnserved: true})
	if !errors.Is(err, core.ErrFull) || !strings.Contains(err.Error(), "move back") {
		t.Fatalf("the migration into a full server: %v", err)
	}
}
