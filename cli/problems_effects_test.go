package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/notify"
)

// startNotifyingSite starts one pod that runs the notifier and the queue "q".
func startNotifyingSite(x *site) {
	x.start(core.Options{Name: "a", Queues: []string{core.DefaultQueue, "q"}})
	x.must(x.client.Put(x.t.Context(), notify.Job()))
}

func (x *site) wantNotices(want ...string) {
	x.t.Helper()
	var got []string
	sent := x.sent()
	for i := range sent {
		got = append(got, sent[i].Job+" "+sent[i].Kind)
	}
	if !slices.Equal(got, want) {
		x.t.Errorf("got the notices %q, want %q", got, want)
	}
}

func TestFailedExtractSendsOneNoticeAndItsRemedyRunsTheReport(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		failOneExtract(x)
		x.run("job update j --label success-within=5m")
		x.run("job update stock --label success-within=5m")
		x.wait(20 * time.Minute)
		x.wantNotices("stock failing")

		var reports atomic.Int32
		x.inject(siteFaults{work: func(_ context.Context, run core.Run) error {
			if run.Job == "j" {
				reports.Add(1)
			}
			return nil
		}})
		remedy := x.whyProblems("j")[0].Remedy
		for _, p := range x.doctorProblems() {
			if p.Remedy != remedy {
				t.Errorf("%s has a second remedy: %s", p.Kind, p.Remedy)
			}
		}
		x.run(remedy[strings.LastIndex(remedy, "belfry "):])
		x.wait(time.Minute)
		x.wantNotices("stock failing", "stock recovered")
		if n := reports.Load(); n != 1 {
			t.Errorf("the report ran %d times", n)
		}
	})
}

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

func TestSuccessTimerRestartsAfterATimedPauseButNotAfterAnEdit(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.addJob("paused --schedule manual --label success-within=5m")
		x.addJob("edited --schedule manual --label success-within=5m")
		x.addJob("frequent --every 5s --keep -1 --label success-within=1m")
		x.run("job pause paused --until +4m")
		x.wait(4 * time.Minute)
		x.run("job update edited --timeout 1m")
		x.wait(4 * time.Minute)
		x.wantNotices("edited silent")
		x.wait(2 * time.Minute)
		x.wantNotices("edited silent", "paused silent")
	})
}

func TestEveryHandlerIsJudgedBesideOtherBacklogs(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.wait(time.Second)
		const handlers = 20
		for i := range handlers {
			x.enqueue(150, core.Task{Handler: fmt.Sprint("gone-", i)})
		}
		x.wait(2 * time.Minute)
		if sent, shown := len(x.sent()), len(x.doctorProblems()); sent != handlers || shown != handlers {
			t.Errorf("%d notices and %d findings for %d handlers", sent, shown, handlers)
		}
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
		x.start(core.Options{Name: "monitor", Queues: []string{core.DefaultQueue}})
		x.must(x.client.Put(x.t.Context(), notify.Job()))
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

func TestLargeClusterShowsAMissedSuccessAtOnce(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		restartPod(x)
		jobs := make([]core.Job, core.MaxSurvey+1)
		for i := range jobs {
			jobs[i] = core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Queue: "q", Schedule: core.Manual()}
		}
		jobs[len(jobs)/2].Labels = map[string]string{core.LabelSuccessWithin: "2m"}
		x.must(x.client.Put(x.t.Context(), jobs...))
		if shown := x.dashboardProblems(); len(shown) > 0 {
			t.Errorf("at the start: %+v", shown)
		}
		x.wait(2*time.Minute + time.Second)
		if shown := x.dashboardProblems(); len(shown) != 1 || shown[0].Kind != health.JobSilent {
			t.Errorf("after the limit: %+v", shown)
		}
	})
}
