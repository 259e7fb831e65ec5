package core_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// changeAll repeats a change until it is complete, and returns the number of changed tasks.
func changeAll(c *clustertest.Cluster, ctx context.Context, change core.TaskChange) (total int) {
	c.T.Helper()
	for {
		result, err := c.Client().ChangeTasks(ctx, change)
		c.Must(err)
		total += result.Tasks
		if change.After = result.After; change.After == "" {
			return total
		}
	}
}

func TestChangeTasksPreviewsAndChangesOnlyTheMatchingTasks(t *testing.T) {
	t.Parallel()
	const n = 4
	cases := []struct {
		action core.TaskAction
		filter core.TaskFilter
		tasks  int
		left   map[core.TaskState]int // the counts of the queue "mail" that change
	}{
		{core.CancelTasks, core.TaskFilter{Handler: "renamed"}, n, map[core.TaskState]int{core.TaskReady: 3 * n}},
		{core.CancelTasks, core.TaskFilter{State: core.TaskRetrying}, 2 * n, map[core.TaskState]int{core.TaskRetrying: 0}},
		{core.CancelTasks, core.TaskFilter{State: core.TaskWaiting}, 2 * n, map[core.TaskState]int{core.TaskWaiting: 0}},
		{core.RetryTasks, core.TaskFilter{Queue: "mail"}, n, map[core.TaskState]int{core.TaskFailed: 0, core.TaskReady: 5 * n}},
		{core.DeleteTasks, core.TaskFilter{Queue: "default"}, 7, nil},
		{core.DeleteTasks, core.TaskFilter{State: core.TaskFinished}, n, nil},
		{core.CancelTasks, core.TaskFilter{Queue: "mail"}, 11*n + 3, map[core.TaskState]int{
			core.TaskReady: 0, core.TaskWaiting: 0, core.TaskRunning: 0, core.TaskScheduled: 0, core.TaskRetrying: 0,
		}},
	}
	for _, tc := range cases {
		t.Run(fmt.Sprint(tc.action, tc.filter), func(t *testing.T) {
			t.Parallel()
			clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
				want := fillStates(c, n)
				for _, dry := range []bool{true, false} {
					if got := changeAll(c, t.Context(), core.TaskChange{Action: tc.action, TaskFilter: tc.filter, DryRun: dry}); got != tc.tasks {
						t.Errorf("dry run %v: got %d tasks, want %d", dry, got, tc.tasks)
					}
				}
				time.Sleep(time.Second)
				maps.Copy(want, tc.left)
				mail := queuesOf(c, c.Client())["mail"]
				if got := countsByState(&mail); !maps.Equal(got, want) {
					t.Errorf("got %v, want %v", got, want)
				}
				c.Job("nightly")
			})
		})
	}
}

func TestChangeTasksLeavesLaterTasksAndTheIncidentsAlone(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		enqueueBatch(c, 1200, same(core.Task{}))
		time.Sleep(time.Second)
		ctx := core.WithActor(t.Context(), "ann")
		change := core.TaskChange{Action: core.CancelTasks, Queue: "default"}
		first, err := c.Client().ChangeTasks(ctx, change)
		c.Must(err)
		time.Sleep(time.Second)
		later := c.Enqueue(core.Task{ID: "zzz"}).Job
		change.After = first.After
		if rest := changeAll(c, ctx, change); first.Tasks != 1000 || rest != 200 {
			t.Errorf("the calls cancelled %d and %d tasks", first.Tasks, rest)
		}
		c.Start(core.Options{}, nil)
		time.Sleep(3 * time.Second)
		c.ExpectStarts(later)

		incidents, err := c.Store.Log(ctx, core.LogQuery{Limit: 10})
		c.Must(err)
		entries := 0
		for entry := range admin.New(c.Client()).Audit(ctx, admintype.AuditQuery{}) {
			if entries++; entry.Kind != admintype.AuditTasks || entry.Name != "default" || entry.Did != "cancelled" {
				t.Errorf("got %+v", entry)
			}
		}
		if len(incidents) != 0 || entries != 1 {
			t.Errorf("got %d incidents and %d audit entries", len(incidents), entries)
		}
	})
}

func TestBulkRetryEndsWhileTasksFailAgain(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 1, actsAsLabelled, func(t *testing.T, c *clustertest.Cluster) {
		enqueueBatch(c, 1100, same(core.Task{Labels: map[string]string{"acts": "fails"}, AtMostOnce: true}))
		change := core.TaskChange{Action: core.RetryTasks, Handler: "work"}
		for calls := 0; calls == 0 || change.After != ""; calls++ {
			time.Sleep(3 * time.Second)
			result, err := c.Client().ChangeTasks(t.Context(), change)
			if change.After = result.After; err != nil || calls > 5 {
				t.Fatalf("call %d: %v", calls, err)
			}
		}
		time.Sleep(3 * time.Second)
		if n := len(c.Ran("")); n != 2200 {
			t.Errorf("got %d attempts, want two for each task", n)
		}
	})
}

func TestQueuesListsAndChangesStayInTheScope(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		enqueueBatch(c, 1500, func(i int) core.Task { return core.Task{Queue: []string{"ours", "theirs", "theirs"}[i%3]} })
		scope := func(role admintype.Role) context.Context {
			return admin.WithAccess(t.Context(), admin.Access{{Role: role, Queues: []string{"ours"}}})
		}
		ready := core.TaskFilter{State: core.TaskReady}
		queues, err := c.Client().Queues(scope(admintype.RoleViewer))
		if err != nil || len(queues) != 1 || queues[0].Ready != 500 || countListed(c, scope(admintype.RoleViewer), ready) != 500 {
			t.Errorf("got %+v, %v", queues, err)
		}
		for action, role := range map[core.TaskAction]admintype.Role{core.CancelTasks: admintype.RoleViewer, core.DeleteTasks: admintype.RoleOperator} {
			if _, err := c.Client().ChangeTasks(scope(role), core.TaskChange{Action: action, TaskFilter: ready}); !errors.Is(err, core.ErrForbidden) {
				t.Errorf("%s as %s: %v", action, role, err)
			}
		}
		cancelled := changeAll(c, scope(admintype.RoleOperator), core.TaskChange{Action: core.CancelTasks, TaskFilter: ready})
		if left := queuesOf(c, c.Client()); cancelled != 500 || left["ours"].Ready != 0 || left["theirs"].Ready != 1000 {
			t.Errorf("%d tasks were cancelled, which left %+v", cancelled, left)
		}
	})
}

func TestTeamPaysOnlyForItsOwnTasksAndLearnsNoOtherID(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 1, func(context.Context, core.Run) error { return core.Permanent(errors.New("failed")) }, func(t *testing.T, c *clustertest.Cluster) {
		enqueueBatch(c, 300, func(i int) core.Task {
			return core.Task{Queue: "idle", ID: fmt.Sprint([]string{"a/", "billing/", "z/"}[i%3], i)}
		})
		team := admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleOperator, Prefixes: []string{"billing/"}}})
		got, err := c.Client().ChangeTasks(team, core.TaskChange{Action: core.CancelTasks, Queue: "idle"})
		if err != nil || got.Tasks != 100 || got.Scanned != 100 {
			t.Errorf("got %+v, %v", got, err)
		}

		c.Put(clustertest.Manual("secret"))
		for range 3 {
			_, err := c.Client().RunWith(t.Context(), "secret", core.JSON(1))
			c.Must(err)
			time.Sleep(time.Second)
		}
		other := admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleViewer, Queues: []string{"idle"}}})
		tasks, cursor, err := c.Client().TaskPage(other, core.TaskQuery{State: core.TaskFailed, Limit: 1})
		if _, key, _ := strings.Cut(cursor, "-"); err != nil || len(tasks) != 0 || key != "" {
			t.Errorf("got %d tasks, the cursor %q and %v", len(tasks), cursor, err)
		}
	})
}

// Each read takes time, so the pod can start a task between two writes of the change.
func TestHeavy_BulkCancelLetsNoOrderedTaskPassAnother(t *testing.T) {
	t.Parallel()
	const groups, perGroup = 3, 1500
	for name, firstActs := range map[string]string{"blocked": "fails", "moving": "succeeds"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.WithPods(t, 1, actsAsLabelledSlowly, func(t *testing.T, c *clustertest.Cluster) {
				id := func(group, n int) string { return fmt.Sprintf("%04d-%d", n*7%perGroup, group) } // not the order of the keys
				enqueueBatch(c, groups*perGroup, func(i int) core.Task {
					task := core.Task{ID: id(i%groups, i/groups), Group: fmt.Sprint("g", i%groups), Ordered: true}
					task.Retry.Delay = time.Hour
					task.Labels = map[string]string{"acts": "succeeds"}
					if i < groups {
						task.Labels["acts"] = firstActs
					}
					return task
				})
				time.Sleep(time.Second)

				client, err := core.New(delayedStore(c.Store.Connect()), nil)
				c.Must(err)
				change := core.TaskChange{Action: core.CancelTasks, Handler: "work"}
				for first := true; first || change.After != ""; first = false {
					result, err := client.ChangeTasks(t.Context(), change)
					c.Must(err)
					change.After = result.After
					time.Sleep(200 * time.Millisecond)
				}
				time.Sleep(time.Minute)

				for group := range groups {
					started := 0
					for n := range perGroup {
						if len(c.Ran("work~"+id(group, n))) == 0 {
							continue
						}
						if n != started {
							t.Fatalf("task %d of group %d ran, but task %d did not", n, group, started)
						}
						started++
					}
					if started == 0 || started == perGroup || firstActs == "fails" && started != 1 {
						t.Errorf("%d tasks of group %d ran", started, group)
					}
				}
				if counts := queuesOf(c, c.Client())["default"]; counts.Waiting+counts.Retrying+counts.Running != 0 {
					t.Errorf("tasks are left: %+v", counts)
				}
			})
		})
	}
}

func actsAsLabelledSlowly(ctx context.Context, run core.Run) error {
	ctxtime.Sleep(ctx, 20*time.Millisecond)
	return actsAsLabelled(ctx, run)
}

func TestFiltersSelectTheTasksOfOneTenant(t *testing.T) {
	t.Parallel()
	cases := map[core.TaskFilter]int{
		{IDPrefix: "acme/"}:                   600,
		{IDPrefix: "acme/", Handler: "other"}: 200,
		{IDPrefix: "work"}:                    0,
		{Group: "acme"}:                       600,
		{Group: "acme", IDPrefix: "zeta/"}:    0,
	}
	for filter, want := range cases {
		t.Run(fmt.Sprint(filter), func(t *testing.T) {
			t.Parallel()
			clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
				enqueueBatch(c, 1200, func(i int) core.Task {
					tenant := []string{"acme", "zeta"}[i%2]
					return core.Task{
						ID: fmt.Sprint(tenant, "/", i), Handler: []string{"work", "work", "other"}[i%3], Group: tenant, GroupLimit: 5,
						At: time.Now().Add(time.Duration(1+i%5*10) * time.Minute), // a task that is far from due is not in its lane
					}
				})
				time.Sleep(time.Second)
				listed := filter
				listed.State = core.TaskScheduled
				if got := countListed(c, t.Context(), listed); got != want {
					t.Errorf("listed %d tasks, want %d", got, want)
				}
				cancelled := changeAll(c, t.Context(), core.TaskChange{Action: core.CancelTasks, TaskFilter: filter})
				if left := countListed(c, t.Context(), core.TaskFilter{State: core.TaskScheduled}); cancelled != want || left != 1200-want {
					t.Errorf("cancelled %d tasks and left %d, want %d of 1,200 cancelled", cancelled, left, want)
				}
			})
		})
	}
}

func TestBulkCancelIncludesTasksOfTheSameInstant(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		client := c.Client()
		for range 4 {
			_, err := client.Enqueue(t.Context(), core.Task{Handler: "work", Group: "acme"})
			c.Must(err)
		}
		result, err := client.ChangeTasks(t.Context(), core.TaskChange{Action: core.CancelTasks, Group: "acme"})
		if err != nil || result.Tasks != 4 {
			t.Errorf("cancelled %d of 4 tasks: %v", result.Tasks, err)
		}
	})
}
