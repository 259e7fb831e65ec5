package web

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestQueuesAndTheirMetrics(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.enqueue(1500, core.Task{Handler: "renamed"})
		b.enqueue(4, core.Task{Handler: "slow", Group: "one"})
		b.enqueue(2, core.Task{Handler: "bad", AtMostOnce: true})
		b.enqueue(5, core.Task{Handler: "bad", Retry: core.Retry{Delay: time.Hour}})
		b.enqueue(6, core.Task{Handler: "work", At: time.Now().Add(time.Hour)})
		b.enqueue(7, core.Task{Handler: "work", Queue: "typo"})
		time.Sleep(20 * time.Second)
		for _, part := range []string{
			`"name":"default","ready":1500,"waiting":3,"running":1,"scheduled":6,"retrying":5,"failed":2,"runnable":1500`,
			`"problems":[{"handler":"renamed","tasks":1500,"problem":"no live pod on the queue default has the handler renamed"`,
			`"problems":[{"tasks":7,"problem":"no live pod serves the queue typo","remedy":"start a pod with --queues typo"}]`,
		} {
			b.want(200, part, "GET", "queues", "")
		}
		for _, part := range []string{`"1500 tasks are unserved"`, `"7 tasks are unserved"`, "task cancel --queue default --handler renamed", `"tasks":1522`} {
			b.want(200, part, "GET", "overview", "")
		}
		b.wantMetrics(
			`belfry_queue_tasks{queue="default",state="ready"} 1500`, `belfry_queue_tasks{queue="default",state="waiting"} 3`,
			`belfry_queue_tasks{queue="default",state="running"} 1`, `belfry_queue_tasks{queue="default",state="scheduled"} 6`,
			`belfry_queue_tasks{queue="default",state="retrying"} 5`, `belfry_queue_tasks{queue="default",state="failed"} 2`,
			`belfry_queue_runnable_tasks{queue="typo"} 7`, `belfry_queue_unserved_tasks{queue="default"} 1500`,
			`belfry_queue_lower_bound{queue="default"} 0`, `belfry_queue_held{queue="default"} 0`,
		)
		if age := b.sample(`belfry_queue_oldest_ready_seconds{queue="typo"}`); age < 19 || age > 21 {
			t.Errorf("the oldest task has been due for %v s, want 20", age)
		}
	})
}

func TestScopedTokenSeesOnlyItsQueues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody})
		b.enqueue(2, core.Task{Handler: "work", Queue: "ours"})
		b.enqueue(3, core.Task{Handler: "work", Queue: otherTeam})
		time.Sleep(10 * time.Second)
		ours, all := b.as("ours", admintype.RoleViewer, admintype.Grant{Queues: []string{"ours"}}), b.as("all", admintype.RoleViewer, admintype.Grant{})
		for _, path := range []string{"/metrics", "/api/v1/queues", "/api/v1/overview"} {
			// The scoped request fills the shared cache first.
			if text := b.send("GET", path, "", ours...).Body.String(); !strings.Contains(text, "ours") || strings.Contains(text, otherTeam) {
				t.Errorf("%s with a scope: %s", path, text)
			}
			if text := b.send("GET", path, "", all...).Body.String(); !strings.Contains(text, otherTeam) {
				t.Errorf("%s without a scope: %s", path, text)
			}
		}
		for line := range strings.Lines(b.send("GET", "/metrics", "", ours...).Body.String()) {
			if line[0] != '#' && !strings.Contains(line, `{queue="ours"`) {
				t.Errorf("a scoped token reads %s", line)
			}
		}
	})
}

// A dueCountingStore counts the reads of the due index. It is not a [core.DueCounter].
type dueCountingStore struct {
	core.Store

	reads atomic.Int64
}

func (s *dueCountingStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	s.reads.Add(1)
	return s.Store.Due(ctx, q)
}

func TestViewersShareAReadingOfTheQueues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store := &dueCountingStore{Store: memory.New()}
		defer store.Close()
		s, err := core.New(store, nil)
		if err != nil {
			t.Fatal(err)
		}
		b := &fixture{t: t, s: s, handler: Handler(s, &Options{Trust: everybody})}
		b.enqueue(1, core.Task{Handler: "work", At: time.Now().Add(time.Hour)})
		b.want(200, `"scheduled":1`, "GET", "queues", "")
		one := store.reads.Swap(0)
		time.Sleep(clusterwatch.MaxQueueReuse)
		var viewers sync.WaitGroup
		for range 20 {
			viewers.Go(func() { b.want(200, `"scheduled":1`, "GET", "queues", "") })
		}
		if viewers.Wait(); store.reads.Load() != one {
			t.Errorf("20 viewers caused %d reads, and one viewer %d", store.reads.Load(), one)
		}
	})
}
