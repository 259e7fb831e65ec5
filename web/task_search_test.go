package web

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// maxScanned mirrors package core's limit on the records that one page of tasks reads.
const maxScanned = 10_000

func TestSearchTasksWithoutTheHandler(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("web/mail-job", "work"))
		for _, id := range []string{"bad~web/mail-1", "bad~work~1", "web/send~1", "work~shop/web/mail-1", "work~web/mail-1", "work~web/mail-2"} {
			handler, own, _ := strings.Cut(id, "~")
			b.enqueue(1, core.Task{Handler: handler, ID: own, AtMostOnce: true, Discard: own == "web/mail-2"})
		}
		advanceTime(3 * time.Second)
		for query, want := range map[string]string{
			"prefix=web/mail-1":                "bad~web/mail-1 work~web/mail-1",
			"prefix=web/":                      "bad~web/mail-1 web/send~1 work~web/mail-1 work~web/mail-2",
			"prefix=work~":                     "work~shop/web/mail-1 work~web/mail-1 work~web/mail-2",
			"prefix=work~&handler=bad":         "",
			"prefix=wo&handler=bad":            "bad~work~1",
			"prefix=web/&state=failed":         "bad~web/mail-1",
			"prefix=web/&state=finished":       "work~web/mail-1 work~web/mail-2",
			"prefix=web/&id_prefix=web/mail-2": "work~web/mail-2",
			"prefix=%00%FF":                    "",
		} {
			all, after := b.taskPage("tasks?limit=1&"+query, "")
			for after != "" {
				var ids []string
				ids, after = b.taskPage("tasks?limit=1&"+query, after)
				all = append(all, ids...)
			}
			if got := strings.Join(all, " "); got != want {
				t.Errorf("%s: got %q, want %q", query, got, want)
			}
		}
		b.want(200, `"error":"no luck"`, "GET", "tasks?prefix=web/mail-1", "")
	})
}

// backlog returns a client of a store with n tasks of the other team, which precede two tasks of the
// team "zoo" in a queue of that name.
func backlog(t *testing.T, n int) (*core.Scheduler, *meteredStore) {
	t.Helper()
	b, store := (&fixture{t: t, store: memory.New()}).client()
	t.Cleanup(func() { store.Close() })
	tasks := []core.Task{{Handler: "mail", ID: "zoo/1", Queue: "zoo"}, {Handler: "sms", ID: "zoo/1", Queue: "zoo"}}
	for i := range n {
		tasks = append(tasks, core.Task{Handler: "mail", ID: fmt.Sprint(otherTeam, "/", i)})
	}
	for batch := range slices.Chunk(tasks, core.MaxBatch) {
		if _, err := b.s.EnqueueAll(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
	}
	return b.s, store
}

func TestTaskSearchSkipsABacklog(t *testing.T) {
	t.Parallel()
	s, store := backlog(t, 1000)
	for _, c := range []struct {
		query core.TaskQuery
		scope admintype.Grant
		reads int64
	}{
		{query: core.TaskQuery{Prefix: "zoo/"}, reads: 50},
		{query: core.TaskQuery{TaskFilter: core.TaskFilter{IDPrefix: "zoo/1"}}, reads: 50},
		{scope: admintype.Grant{Prefixes: []string{"zoo/"}}, reads: 50},
		{scope: admintype.Grant{Queues: []string{"zoo"}}, reads: 1050},
	} {
		c.scope.Role = admintype.RoleViewer
		store.records.Store(0)
		tasks, next, err := s.TaskPage(admin.WithAccess(t.Context(), admin.Access{c.scope}), c.query)
		if err != nil || len(tasks) != 2 || next != "" || store.records.Load() > c.reads {
			t.Errorf("%+v: %d tasks from %d records, cursor %q, error %v", c, len(tasks), store.records.Load(), next, err)
		}
	}
}

func TestRelease_TaskSearchIsBounded(t *testing.T) {
	t.Parallel()
	s, store := backlog(t, 11*maxScanned)
	finished := core.TaskQuery{State: core.TaskFinished}
	store.records.Store(0)
	if _, next, err := s.TaskPage(t.Context(), finished); err != nil || next == "" || store.records.Load() > maxScanned+core.MaxBatch {
		t.Errorf("%d records, cursor %q, error %v", store.records.Load(), next, err)
	}

	scoped := admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleViewer, Queues: []string{"zoo"}}})
	if _, next, err := s.TaskPage(scoped, finished); next != "" || !strings.Contains(fmt.Sprint(err), "name a handler") {
		t.Errorf("behind the other team's tasks: cursor %q, error %v", next, err)
	}
	if tasks, _, err := s.TaskPage(scoped, core.TaskQuery{Prefix: "zoo/"}); err != nil || len(tasks) != 2 {
		t.Errorf("with a prefix: %d tasks, error %v", len(tasks), err)
	}
}
