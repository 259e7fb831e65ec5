package cli

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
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

// startSlowGroup starts a group that makes one attempt per interval, of which the first ones fail.
// The retries wait behind the group's other tasks.
func startSlowGroup(x *site, interval time.Duration, failures int64) {
	var attempts atomic.Int64
	startNotifyingSite(x)
	x.inject(siteFaults{work: func(ctx context.Context, run core.Run) error {
		if attempts.Add(1) <= failures {
			return failAlways(ctx, run)
		}
		return nil
	}})
	x.enqueue(10, core.Task{Group: "provider", GroupRate: core.Rate{Starts: 1, Per: interval}})
}

func TestFourFailuresInASlowGroupRaiseNoAlert(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startSlowGroup(x, time.Minute, 4)
		x.watch(210*time.Second, 5*time.Second)
		x.wantProblems("notice tasks-failing")
		x.watch(15*time.Minute, 5*time.Second)
		x.wantProblems()
	})
}

func TestOutageInASlowGroupIsSevere(t *testing.T) {
	t.Parallel()
	cases := map[string]struct{ interval, severeAfter time.Duration }{
		"after five attempts": {time.Minute, 4 * time.Minute},
		"after 15 minutes":    {6 * time.Minute, 15 * time.Minute},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSite(t, func(x *site) {
				startSlowGroup(x, c.interval, 100)
				x.wait(c.severeAfter + 20*time.Second)
				x.wantProblems("severe tasks-failing")
				x.wait(2 * time.Minute)
				x.wantNotices("work~* (queue q) failing")
			})
		})
	}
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

		ctx := admin.WithAccess(x.t.Context(), admin.Access{{Role: admintype.RoleViewer, Prefixes: []string{"shop/"}}})
		task, err := x.client.Job(ctx, "work~shop/1")
		x.must(err)
		cluster, err := health.ReadAround(ctx, admin.New(x.client), &task)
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
