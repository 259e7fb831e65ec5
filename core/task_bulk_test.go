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
)

// changeAll repeats a change until it is complete, and returns the number of changed tasks.
func (c *cluster) changeAll(ctx context.Context, change core.TaskChange) (total int) {
	c.t.Helper()
	for {
		result, err := c.client().ChangeTasks(ctx, change)
		c.must(err)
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
			withCluster(t, func(t *testing.T, c *cluster) {
				want := c.fillStates(n)
				for _, dry := range []bool{true, false} {
					if got := c.changeAll(t.Context(), core.TaskChange{Action: tc.action, TaskFilter: tc.filter, DryRun: dry}); got != tc.tasks {
						t.Errorf("dry run %v: got %d tasks, want %d", dry, got, tc.tasks)
					}
				}
				time.Sleep(time.Second)
				maps.Copy(want, tc.left)
				mail := c.queues(c.client())["mail"]
				if got := countsByState(&mail); !maps.Equal(got, want) {
					t.Errorf("got %v, want %v", got, want)
				}
				c.job("nightly")
			})
		})
	}
}

func TestChangeTasksLeavesLaterTasksAndTheIncidentsAlone(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, c *cluster) {
		c.enqueueBatch(1200, same(core.Task{}))
		time.Sleep(time.Second)
		ctx := core.WithActor(t.Context(), "ann")
		change := core.TaskChange{Action: core.CancelTasks, TaskFilter: core.TaskFilter{Queue: "default"}}
		first, err := c.client().ChangeTasks(ctx, change)
		c.must(err)
		time.Sleep(time.Second)
		later := c.enqueue(core.Task{ID: "zzz"}).Job
		change.After = first.After
		if rest := c.changeAll(ctx, change); first.Tasks != 1000 || rest != 200 {
			t.Errorf("the calls cancelled %d and %d tasks", first.Tasks, rest)
		}
		c.start(core.Options{}, nil)
		time.Sleep(3 * time.Second)
		c.expectStarts(later)

		incidents, err := c.store.Log(ctx, core.LogQuery{Limit: 10})
		c.must(err)
		entries := 0
		for entry := range c.client().Audit(ctx, core.AuditQuery{}) {
			if entries++; entry.Kind != core.AuditTasks || entry.Name != "default" || entry.Did != "cancelled" {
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
	withPods(t, 1, actsAsLabelled, func(t *testing.T, c *cluster) {
		c.enqueueBatch(1100, same(core.Task{Labels: map[string]string{"acts": "fails"}, AtMostOnce: true}))
		change := core.TaskChange{Action: core.RetryTasks, TaskFilter: core.TaskFilter{Handler: "work"}}
		for calls := 0; calls == 0 || change.After != ""; calls++ {
			time.Sleep(3 * time.Second)
			result, err := c.client().ChangeTasks(t.Context(), change)
			if change.After = result.After; err != nil || calls > 5 {
				t.Fatalf("call %d: %v", calls, err)
			}
		}
		time.Sleep(3 * time.Second)
		if n := len(c.ran("")); n != 2200 {
			t.Errorf("got %d attempts, want two for each task", n)
		}
	})
}

func TestQueuesListsAndChangesStayInTheScope(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, c *cluster) {
		c.enqueueBatch(1500, func(i int) core.Task { return core.Task{Queue: []string{"ours", "theirs", "theirs"}[i%3]} })
		scope := func(role core.Role) context.Context {
			return core.WithAccess(t.Context(), core.Access{{Role: role, Queues: []string{"ours"}}})
		}
		ready := core.TaskFilter{State: core.TaskReady}
		queues, err := c.client().Queues(scope(core.RoleViewer))
		if err != nil || len(queues) != 1 || queues[0].Ready != 500 || c.countListed(scope(core.RoleViewer), ready) != 500 {
			t.Errorf("got %+v, %v", queues, err)
		}
		for action, role := range map[core.TaskAction]core.Role{core.CancelTasks: core.RoleViewer, core.DeleteTasks: core.RoleOperator} {
			if _, err := c.client().ChangeTasks(scope(role), core.TaskChange{Action: action, TaskFilter: ready}); !errors.Is(err, core.ErrForbidden) {
				t.Errorf("%s as %s: %v", action, role, err)
			}
		}
		cancelled := c.changeAll(scope(core.RoleOperator), core.TaskChange{Action: core.CancelTasks, TaskFilter: ready})
		if left := c.queues(c.client()); cancelled != 500 || left["ours"].Ready != 0 || left["theirs"].Ready != 1000 {
			t.Errorf("%d tasks were cancelled, which left %+v", cancelled, left)
		}
	})
}

func TestTeamPaysOnlyForItsOwnTasksAndLearnsNoOtherID(t *testing.T) {
	t.Parallel()
	withPods(t, 1, func(context.Context, core.Run) error { return core.Permanent(errors.New("failed")) }, func(t *testing.T, c *cluster) {
		c.enqueueBatch(300, func(i int) core.Task {
			return core.Task{Queue: "idle", ID: fmt.Sprint([]string{"a/", "billing/", "z/"}[i%3], i)}
		})
		team := core.WithAccess(t.Context(), core.Access{{Role: core.RoleOperator, Prefixes: []string{"billing/"}}})
		got, err := c.client().ChangeTasks(team, core.TaskChange{Action: core.CancelTasks, TaskFilter: core.TaskFilter{Queue: "idle"}})
		if err != nil || got.Tasks != 100 || got.Scanned != 100 {
			t.Errorf("got %+v, %v", got, err)
		}

		c.put(manual("secret"))
		for range 3 {
			_, err := c.client().RunWith(t.Context(), "secret", core.JSON(1))
			c.must(err)
			time.Sleep(time.Second)
		}
		other := core.WithAccess(t.Context(), core.Access{{Role: core.RoleViewer, Queues: []string{"idle"}}})
		tasks, cursor, err := c.client().FailedTaskPage(other, core.FailedTaskQuery{Limit: 1})
		if _, key, _ := strings.Cut(cursor, "-"); err != nil || len(tasks) != 0 || key != "" {
			t.Errorf("got %d tasks, the cursor %q and %v", len(tasks), cursor, err)
		}
	})
}
