package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

func TestDeploymentDoesNotResolveFailingTasks(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: failAlways})
		x.enqueue(5, core.Task{})
		x.wait(20 * time.Minute)
		startNotifyingSite(x)
		x.wait(10 * time.Minute)
		x.wantNotices("work~* (queue q) failing")

		x.run("task cancel --queue q")
		x.wait(time.Minute)
		x.wantNotices("work~* (queue q) failing", "work~* (queue q) recovered")
	})
}

func TestFailedTaskDoesNotHideAnOutage(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: failAlways})
		x.enqueue(10, core.Task{})
		x.wait(25 * time.Second)
		x.enqueue(1, core.Task{Queue: core.DefaultQueue, Retry: core.Retry{Max: -1}})
		x.wait(3 * time.Minute)
		x.wantNotices("work~* failing", "work~* (queue q) failing")
	})
}

func TestScopeHidesTasksButKeepsTheSeverity(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: failAlways})
		for _, id := range []string{"shop/1", "billing/1", "billing/2"} {
			x.wait(time.Second)
			x.enqueue(1, core.Task{ID: id})
		}
		x.wait(2 * time.Minute)

		ctx := core.WithAccess(x.t.Context(), core.Access{{Role: core.RoleViewer, Prefixes: []string{"shop/"}}})
		task, err := x.client.Job(ctx, "work~shop/1")
		x.must(err)
		cluster, err := health.ReadAround(ctx, x.client, &task)
		x.must(err)
		if found := cluster.ProblemsOf(&task); len(found) != 1 || !found[0].IsSevere() || strings.Contains(fmt.Sprint(cluster.Survey, found), "billing") {
			t.Errorf("got %+v from %+v", found, cluster.Survey.Activity)
		}
	})
}

func TestRetriedPoisonTaskHasNotRecovered(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startMonitor(x)
		restartPod(x)
		crashUntilTaskIsLost(x)
		x.wait(2 * time.Minute)
		if shown := x.doctorProblems(); len(shown) != 1 {
			t.Errorf("want no advice to retry all failed tasks, got %+v", shown)
		}
		x.run("task retry work~1")
		x.wait(2 * time.Minute)
		x.wantNotices("work~1 failing")
	})
}

func TestWhyOmitsTheRemedyOfAnotherGroup(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		restartPod(x)
		x.inject(siteFaults{work: failAlways})
		x.enqueue(5, core.Task{Group: "acme"})
		for _, group := range []string{"acme", "globex"} {
			x.enqueue(1, core.Task{ID: group, Group: group, At: time.Now().Add(time.Hour)})
		}
		x.wait(10 * time.Minute)

		if shown := x.whyProblems("work~acme"); len(shown) != 1 || shown[0].Kind != health.TasksFailing {
			t.Errorf("for a task of the failing group: %+v", shown)
		}
		if shown := x.whyProblems("work~globex"); len(shown) > 0 {
			t.Errorf("for a task of another group: %+v", shown)
		}
	})
}
