package faults_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	client "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestPayloadCostsNothingPerTrigger checks that a 64 KiB payload does not increase the Redis
// traffic per trigger. A job definition must be written and read once, not for every trigger.
func TestPayloadCostsNothingPerTrigger(t *testing.T) {
	t.Parallel()
	server := proctest.StartRedis(t, "--maxmemory-policy", "noeviction")
	const payload = 64 << 10
	without := bytesPerTrigger(t, server, "plain", 0)
	with := bytesPerTrigger(t, server, "heavy", payload)
	t.Logf("bytes per trigger: %.0f without a payload, %.0f with 64 KiB", without, with)
	if with > without+payload/20 { // a pod may reread a definition occasionally
		t.Errorf("a payload of 64 KiB makes a trigger cost %.0f bytes instead of %.0f", with, without)
	}
}

// bytesPerTrigger runs 40 jobs every second on one pod. It returns the server's traffic per
// trigger, measured after the pod has cached the definitions.
func bytesPerTrigger(t *testing.T, server *proctest.Redis, prefix string, payload int) float64 {
	t.Helper()
	store, err := redis.Open(t.Context(), server.URL("prefix="+prefix))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	// The long TTL keeps a stalled pod from losing its session and rereading the definitions.
	s, err := core.New(store, &core.Options{Name: prefix, SessionTTL: waitfor.Limit, OnEvent: func(core.Event) {}})
	if err != nil {
		t.Fatal(err)
	}
	const jobCount = 40
	var ran, distinct atomic.Int64
	var seen sync.Map
	s.Handle("count", func(_ context.Context, run core.Run) error {
		if run.Payload.Len() != payload {
			t.Errorf("%s got a payload of %d bytes", run, run.Payload.Len())
		}
		if _, again := seen.LoadOrStore(run.Job, true); !again {
			distinct.Add(1)
		}
		ran.Add(1)
		return nil
	})
	var jobs []core.Job
	for i := range jobCount {
		jobs = append(jobs, core.Job{
			ID: fmt.Sprintf("job-%d", i), Handler: "count", Schedule: core.Every(time.Second), Payload: core.Bytes([]byte(strings.Repeat("x", payload))),
		})
	}
	if err := s.Put(t.Context(), jobs...); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	waitfor.Condition(t, "every job has run", func() bool { return distinct.Load() == jobCount && ran.Load() >= 2*jobCount })
	bytes, triggers := traffic(t, server), ran.Load()
	waitfor.Condition(t, "enough triggers have run", func() bool { return ran.Load() >= triggers+3*jobCount })
	bytes, triggers = traffic(t, server)-bytes, ran.Load()-triggers
	stop()
	if err := waitfor.Value(t, "the pod has stopped", done); err != nil {
		t.Fatal(err)
	}
	return float64(bytes) / float64(triggers)
}

// traffic returns the bytes that the server has received and sent.
func traffic(t *testing.T, server *proctest.Redis) int64 {
	t.Helper()
	c := client.NewClient(&client.Options{Addr: server.Addr})
	defer c.Close()
	info, err := c.Info(t.Context(), "stats").Result()
	if err != nil {
		t.Fatal(err)
	}
	sum := int64(0)
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		if name == "total_net_input_bytes" || name == "total_net_output_bytes" {
			n, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			sum += n
		}
	}
	return sum
}
