package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/internal/lane"
)

// wantGroups lists groups, and compares them with a text such as "acme 3, globex ~900".
func wantGroups(c *clustertest.Cluster, ctx context.Context, s *core.Scheduler, q admin.GroupQuery, want string) admin.GroupRanking {
	c.T.Helper()
	list, err := admin.New(s).Groups(ctx, q)
	c.Must(err)
	var got []string
	for i := range list.Groups {
		g := &list.Groups[i]
		format := "%s %d"
		if g.Estimated || g.AtLeast {
			format = "%s ~%d"
		}
		got = append(got, fmt.Sprintf(format, g.Name, g.Waiting))
	}
	if strings.Join(got, ", ") != want {
		c.T.Fatalf("%+v lists %q, want %q", q, got, want)
	}
	return list
}

func TestGroupsListsBacklogsWithTheirLimits(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		ctx, s := t.Context(), c.Client()
		rate := core.Rate{Starts: 50, Per: time.Minute}
		enqueueBatch(c, 700, same(core.Task{Group: "acme", GroupLimit: 2}))
		enqueueBatch(c, 300, same(core.Task{Group: "acme", GroupLimit: 2, At: time.Now().Add(5 * time.Minute)}))
		enqueueBatch(c, 4, same(core.Task{Group: "acme", GroupLimit: 2, Queue: "mail", Priority: 3}))
		enqueueBatch(c, 9, same(core.Task{Group: "globex", GroupRate: rate, Queue: "mail"}))
		c.Start(core.Options{Drain: -1}, actsAsLabelled)
		for _, o := range []core.Override{{Group: "idle", Hold: true}, {Group: "expired", Hold: true, Until: time.Now().Add(time.Second)}} {
			_, err := s.SetOverride(ctx, o)
			c.Must(err)
		}
		time.Sleep(10 * time.Second)

		list := wantGroups(c, ctx, s, admin.GroupQuery{}, "acme 702, globex 9, idle 0")
		acme := list.Groups[0]
		if acme.Running != 2 || acme.Limit != 2 || len(acme.Queues) != 2 || time.Since(acme.Oldest) < 10*time.Second || acme.Blocking != nil {
			t.Errorf("got %+v", acme)
		}
		if list.Groups[1].Rate != rate || list.Groups[1].Limit != 0 || !list.Groups[2].Overrides[0].Hold || list.More || list.Sampled {
			t.Errorf("got %+v", list)
		}
		if !wantGroups(c, ctx, s, admin.GroupQuery{Limit: 1}, "acme 702, idle 0").More {
			t.Error("the list claims to be complete")
		}
		wantGroups(c, ctx, s, admin.GroupQuery{Queue: "mail"}, "globex 9, acme 4, idle 0")
		wantGroups(c, ctx, s, admin.GroupQuery{Prefix: "glo"}, "globex 9")
		wantGroups(c, ctx, s, admin.GroupQuery{Name: "acme"}, "acme 702")
		wantGroups(c, ctx, s, admin.GroupQuery{Name: "unused"}, "unused 0")

		scoped := admin.WithAccess(ctx, admin.Access{{Role: admintype.RoleViewer, Prefixes: []string{"acme"}, Queues: []string{"mail"}}})
		wantGroups(c, scoped, s, admin.GroupQuery{}, "acme 4")
		if _, err := admin.New(s).Groups(scoped, admin.GroupQuery{Name: "globex"}); !errors.Is(err, core.ErrForbidden) {
			t.Errorf("a group outside the scope: %v", err)
		}
	})
}

func TestGroupsNamesTheBlockingTask(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		ctx, s := t.Context(), c.Client()
		for _, group := range []string{"fails", "hangs", "paused"} {
			task := core.Task{Group: group, Ordered: true, Labels: map[string]string{"acts": group}, Retry: core.Retry{Delay: time.Hour}}
			first := task
			first.ID = "z-" + group // the index sorts it behind the others
			enqueueBatch(c, 1, same(first))
			enqueueBatch(c, 300, same(task))
		}
		c.Must(s.Pause(ctx, "work~z-paused", "", time.Time{}))
		c.Start(core.Options{Drain: -1}, actsAsLabelled)
		time.Sleep(10 * time.Second)

		list := wantGroups(c, ctx, s, admin.GroupQuery{}, "fails 300, hangs 300, paused 300")
		for i, state := range []core.TaskState{core.TaskRetrying, core.TaskRunning, core.TaskPaused} {
			b := list.Groups[i].Blocking
			if b == nil || b.ID != "work~z-"+list.Groups[i].Name || b.State != state || b.Since.IsZero() {
				t.Fatalf("got %+v, want a %v task", b, state)
			}
		}
		if b := list.Groups[0].Blocking; b.Error != "failed" || time.Until(b.Next) < time.Minute {
			t.Errorf("got %+v", b)
		}

		scoped := admin.WithAccess(ctx, admin.Access{{Role: admintype.RoleViewer, Prefixes: []string{"fails"}}})
		hidden := wantGroups(c, scoped, s, admin.GroupQuery{}, "fails 300").Groups[0].Blocking
		if hidden.ID != "" || hidden.Error != "" {
			t.Errorf("a task outside the scope: %+v", hidden)
		}
	})
}

func lineOfGroup(name string) lane.Line {
	return (&lane.ID{Queue: core.DefaultQueue, Group: name}).Line()
}

func TestGroupsThatShareALineAreCountedApart(t *testing.T) {
	t.Parallel()
	var small, large string
	seen := map[lane.Line]string{}
	for i := 0; small == ""; i++ {
		large = fmt.Sprint("g", i)
		small = seen[lineOfGroup(large)]
		seen[lineOfGroup(large)] = large
	}
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		enqueueBatch(c, 256, same(core.Task{Group: small, GroupLimit: 2}))
		time.Sleep(time.Second)
		enqueueBatch(c, 900, same(core.Task{Group: large, GroupLimit: 2}))
		time.Sleep(time.Second)
		wantGroups(c, t.Context(), c.Client(), admin.GroupQuery{}, large+" ~900, "+small+" ~256")
	})
}

// An indexMeter counts the calls to the due index and the entries that they return.
type indexMeter struct {
	core.Store

	counter        core.DueCounter // nil hides the fast count
	calls, entries atomic.Int64
}

func (m *indexMeter) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	recs, err := m.Store.Due(ctx, q)
	m.calls.Add(1)
	m.entries.Add(int64(len(recs)))
	return recs, err
}

func (m *indexMeter) CountDue(ctx context.Context, q core.DueQuery) (int, error) {
	if m.counter == nil {
		return 0, errors.ErrUnsupported
	}
	m.calls.Add(1)
	return m.counter.CountDue(ctx, q)
}

// lastGroup returns a name whose line is at the end of the index, where only a sample can find it.
func lastGroup(prefix string) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint(prefix, i); lineOfGroup(name) > lane.EndOfLines-10_000 {
			return name
		}
	}
}

func TestHeavy_GroupsFindsTheLargeTenantAtABoundedCost(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		large, tiny := lastGroup("large"), lastGroup("tiny")
		enqueueBatch(c, 24_000, func(i int) core.Task {
			return core.Task{ID: fmt.Sprint(i), Group: fmt.Sprint("g", i%3000), GroupLimit: 2}
		})
		enqueueBatch(c, 2000, func(i int) core.Task { return core.Task{ID: fmt.Sprint("l", i), Group: large, GroupLimit: 2} })
		enqueueBatch(c, 1, same(core.Task{ID: "low", Group: large, GroupLimit: 2, Priority: -5}))
		enqueueBatch(c, 1, same(core.Task{ID: "tiny", Group: tiny}))
		time.Sleep(time.Second)

		for _, counter := range []core.DueCounter{c.Store, nil} {
			meter := &indexMeter{Store: c.Store, counter: counter}
			s, err := core.New(meter, nil)
			c.Must(err)
			list, err := admin.New(s).Groups(t.Context(), admin.GroupQuery{})
			c.Must(err)
			first := list.Groups[0]
			right := first.Waiting == 2001 && !first.Estimated
			if counter == nil {
				right = first.Estimated && first.Waiting > 1700 && first.Waiting < 2300
			}
			if first.Name != large || !right || !list.Sampled || !list.More {
				t.Errorf("got %+v", list)
			}
			if meter.calls.Load() > 400 || meter.entries.Load() > 16_000 {
				t.Errorf("%d calls have read %d entries", meter.calls.Load(), meter.entries.Load())
			}
			wantGroups(c, t.Context(), s, admin.GroupQuery{Prefix: tiny}, tiny+" 1")
		}

		filter := core.TaskFilter{Group: large, State: core.TaskWaiting}
		page, _, err := c.Client().TaskPage(t.Context(), core.TaskQuery{TaskFilter: filter})
		c.Must(err)
		if listed := countListed(c, t.Context(), filter); len(page) == 0 || listed != 2001 {
			t.Errorf("the first page has %d of the group's %d tasks", len(page), listed)
		}
	})
}

// With all small tenants in the first stripe, the sample ends early, as it does among millions of tasks.
func TestRelease_GroupsFindsTheLargeTenantBeyondTheSample(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		id := 0
		enqueueBatch(c, 35_000, func(i int) core.Task {
			id++
			for core.StripeOf(fmt.Sprint("job/work~", id), core.DefaultStripes) != 0 {
				id++
			}
			return core.Task{ID: fmt.Sprint(id), Group: fmt.Sprint("g", i%3000), GroupLimit: 2}
		})
		large := lastGroup("large")
		enqueueBatch(c, 1000, same(core.Task{Group: large, GroupLimit: 2}))
		time.Sleep(time.Second)
		wantGroups(c, t.Context(), c.Client(), admin.GroupQuery{Limit: 1}, large+" 1000")
	})
}
