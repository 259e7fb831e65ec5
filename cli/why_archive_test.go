package cli

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

// runTwiceWithArchive executes the two runs of the job "report" that request creates, so that only the
// archive in dir has the first.
func runTwiceWithArchive(t *testing.T, store core.Store, dir string, schedule core.Schedule, request func(*core.Scheduler) error) *core.Scheduler {
	t.Helper()
	a, err := archive.Open(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	w, opts := archive.NewWriter(a, nil), core.Options{Name: "p", SessionTTL: waitfor.Limit, Logger: slog.New(slog.DiscardHandler)}
	w.Attach(&opts)
	s, err := core.New(store, &opts)
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("report", func(_ context.Context, run core.Run) error {
		_, err := fmt.Fprint(run.Output(), "all copied")
		return err
	})
	if err = s.Put(t.Context(), core.Job{ID: "report", Schedule: schedule, Keep: 1}); err == nil {
		err = request(s)
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	w.Start(ctx, s, store)
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	waitfor.Condition(t, "both runs have ended", func() bool {
		job, err := s.Job(ctx, "report")
		return err == nil && job.Counts.Succeeded == 2
	})
	stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	w.Close(t.Context())
	return s
}

func TestWhyReadsTheArchive(t *testing.T) {
	t.Parallel()
	url, dir := proctest.StartRedis(t).URL(""), t.TempDir()
	store, err := redis.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	var first core.Trigger
	s := runTwiceWithArchive(t, store, dir, core.Manual(), func(s *core.Scheduler) (err error) {
		if first, err = s.RunNow(t.Context(), "report"); err == nil {
			_, err = s.RunNow(t.Context(), "report")
		}
		return err
	})
	with := httptest.NewServer(web.Handler(s, &web.Options{Trust: func(*http.Request) bool { return true }, Archive: archive.NewFinder(store, nil)}))
	defer with.Close()
	without := httptest.NewServer(web.Handler(s, &web.Options{Trust: func(*http.Request) bool { return true }}))
	defer without.Close()

	check := func(backend, want string, flags ...string) {
		t.Helper()
		code, stdout, stderr := run(t, backend, append([]string{"why", "report", first.Fire.Format(time.RFC3339Nano)}, flags...)...)
		if code != ExitOK || !strings.Contains(stdout, want) {
			t.Errorf("%s %v: want %q, got the exit code %d and\n%s%s", backend, flags, want, code, stdout, stderr)
		}
	}
	check(url, "all copied")
	check(with.URL, "all copied")
	check(without.URL, "run belfry why with --archive or with the store's URL")
	check(without.URL, "all copied", "--archive", dir)

	if code, _, stderr := run(t, url, "archive", "forget", dir); code != ExitOK {
		t.Fatal(stderr)
	}
	check(url, "start the pods with --archive")
	check(url, "all copied", "--archive", dir)
}

func TestWhyFindsAnArchivedBackfillByItsOriginalTime(t *testing.T) {
	t.Parallel()
	url, dir := proctest.StartRedis(t).URL(""), t.TempDir()
	store, err := redis.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	night := time.Date(2016, time.February, 29, 0, 0, 0, 0, time.UTC) // a rare schedule adds no run during the test
	runTwiceWithArchive(t, store, dir, core.Cron("0 0 29 2 *", "UTC"), func(s *core.Scheduler) error {
		_, err := s.Backfill(t.Context(), "report", night, night.AddDate(5, 0, 0))
		return err
	})
	code, stdout, stderr := run(t, url, "why", "report", night.Format(time.RFC3339))
	if code != ExitOK || !strings.Contains(stdout, "all copied") || !strings.Contains(stdout, "a backfill for "+night.Format(time.RFC3339)) {
		t.Errorf("got the exit code %d and\n%s%s", code, stdout, stderr)
	}
}
