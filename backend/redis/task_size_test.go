package redis

import (
	"context"
	"log/slog"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// sizedTasks is enough for each shard to use the data structures of a large backlog.
const sizedTasks = 50_000

func TestRelease_MemoryOfWaitingTasks(t *testing.T) {
	t.Parallel()
	expectTaskBytes(t, 600, func(s *core.Scheduler) { storetest.EnqueueSmall(t, s, sizedTasks, time.Now().Add(time.Hour)) })
}

func TestRelease_MemoryOfFinishedTasks(t *testing.T) {
	t.Parallel()
	expectTaskBytes(t, 650, func(s *core.Scheduler) {
		storetest.EnqueueSmall(t, s, sizedTasks, time.Time{})
		ctx, stop := context.WithTimeout(t.Context(), waitfor.Limit)
		defer stop()
		var runs atomic.Int64
		s.Handle("t", func(context.Context, core.Run) error {
			if runs.Add(1) == sizedTasks {
				stop()
			}
			return nil
		})
		if err := s.Run(ctx); err != nil || runs.Load() < sizedTasks {
			t.Fatalf("%d tasks ran: %v", runs.Load(), err)
		}
	})
}

// expectTaskBytes checks the memory that Redis frees for each task when the store is emptied. That
// figure excludes the buffers of connections and scripts, which do not grow with the tasks.
func expectTaskBytes(t *testing.T, limit int, fill func(*core.Scheduler)) {
	t.Helper()
	server := proctest.StartRedis(t)
	client := goredis.NewClient(&goredis.Options{Addr: server.Addr, ReadTimeout: waitfor.Limit})
	defer client.Close()
	store, err := Open(t.Context(), server.URL(""))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	s, err := core.New(store, &core.Options{Concurrency: 256, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	fill(s)

	tx := client.TxPipeline()
	full := tx.InfoMap(t.Context(), "memory")
	tx.Do(t.Context(), "flushall", "sync")
	empty := tx.InfoMap(t.Context(), "memory")
	if _, err := tx.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	before, _ := strconv.Atoi(full.Item("Memory", "used_memory"))
	after, _ := strconv.Atoi(empty.Item("Memory", "used_memory"))
	size := (before - after) / sizedTasks
	t.Logf("a task takes %d bytes", size)
	if size <= 0 || size > limit {
		t.Errorf("want 1 to %d bytes", limit)
	}
}
