package redis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// size returns the number of bytes that a key uses on the server.
func size(t *testing.T, r *proctest.Redis, key string) int64 {
	t.Helper()
	n, err := raw(t, r).MemoryUsage(t.Context(), key, 0).Result()
	if err != nil {
		t.Fatalf("%s: %v", key, err)
	}
	return n
}

// TestFailureOutputIsBounded checks the memory used by a job that fails repeatedly with 16 KiB of
// output.
func TestFailureOutputIsBounded(t *testing.T) {
	t.Parallel()
	const fires, keep = 200, 5
	r := proctest.StartRedis(t)
	s, err := core.New(open(t, r.URL("")), &core.Options{Name: "pod", SessionTTL: 10 * time.Minute, OnEvent: func(core.Event) {}})
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("loud", func(_ context.Context, run core.Run) error {
		_, _ = run.Output().Write([]byte(strings.Repeat("no space left\n", 2000)))
		return errors.New("exit status 1")
	})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	defer func() { stop(); <-ended }()
	if err := s.Put(t.Context(), core.Job{ID: "loud", Schedule: core.Every(time.Minute), Keep: keep, Overlap: core.OverlapAllow}); err != nil {
		t.Fatal(err)
	}
	day := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	// The last runs fail separately, because a write with 64 failures has no room for their output.
	for _, count := range []int{fires - keep, keep} {
		if n, err := s.Backfill(t.Context(), "loud", day, day.Add(time.Duration(count)*time.Minute)); err != nil || n != count {
			t.Fatalf("%d fire times: %v", n, err)
		}
		waitfor.Condition(t, "all have failed", func() bool {
			js, err := s.Job(t.Context(), "loud")
			return err == nil && js.Counts.Pending == 0 && len(js.Fills) == 0
		})
	}
	if js, err := s.Job(t.Context(), "loud"); err != nil || js.Counts.Failed < fires {
		t.Fatalf("the counts are %+v: %v", js.Counts, err)
	}
	log := fmt.Sprintf("belfry:{%d}:log:job/loud", shardOf("job/loud"))
	if n := size(t, r, "belfry:{meta}:incidents"); n > fires<<10 {
		t.Errorf("%d failures take %d bytes", fires, n)
	}
	if n := size(t, r, log); n < keep*16<<10 || n > keep*24<<10 {
		t.Errorf("the history of a job with keep %d takes %d bytes", keep, n)
	}

	// A full server stores less output, and the job keeps running.
	config(t, r, "maxmemory", "1")
	const more = 20
	if n, err := s.Backfill(t.Context(), "loud", day, day.Add(more*time.Minute)); err != nil || n != more {
		t.Fatalf("%d fire times: %v", n, err)
	}
	waitfor.Condition(t, "all have failed on a full server", func() bool {
		js, err := s.Job(t.Context(), "loud")
		return err == nil && js.Counts.Failed >= fires+more && len(js.Recent[0].Output) == 1<<10
	})
	if err := s.Delete(t.Context(), "loud"); err != nil {
		t.Fatal(err)
	}
	if raw(t, r).Exists(t.Context(), log).Val() == 1 && size(t, r, log) > keep<<10 {
		t.Error("the deleted job keeps what it printed")
	}
}
