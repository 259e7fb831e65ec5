package cli

import (
	"context"
	"encoding/json"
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

// startMonitor starts a pod that runs only the notifier.
func startMonitor(x *site) {
	x.start(core.Options{Name: "monitor", Queues: []string{core.DefaultQueue}})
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

func manualJobs(n int) []core.Job {
	jobs := make([]core.Job, n)
	for i := range jobs {
		jobs[i] = core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Queue: "q", Schedule: core.Manual()}
	}
	return jobs
}

func TestDoctorAllReadsEveryUpstreamJob(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		const joins = 250 // a plain diagnosis reads 200 upstream jobs
		jobs := manualJobs(core.MaxSurvey + 1)
		for i := range joins {
			jobs[i].Requires = []string{fmt.Sprint("gone-", i)}
		}
		jobs[joins].Requires = []string{jobs[joins+1].ID}
		jobs[joins+1].OnSuccess = []string{jobs[joins].ID}
		x.must(x.client.Put(x.t.Context(), jobs...))

		_, out := x.try("doctor --all --output json")
		var diagnosis struct {
			Findings []struct {
				Jobs []string `json:"jobs"`
			} `json:"findings"`
		}
		x.must(json.Unmarshal([]byte(out), &diagnosis))
		named := 0
		for _, f := range diagnosis.Findings {
			named += len(f.Jobs)
		}
		if named != joins {
			t.Errorf("doctor names %d jobs, want %d: %.2000s", named, joins, out)
		}
	})
}

func TestLargeClusterShowsAMissedSuccessAtOnce(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		restartPod(x)
		jobs := manualJobs(core.MaxSurvey + 1)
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

func TestEarlierLongTaskDoesNotHideAStall(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{"q", core.DefaultQueue} {
		withSite(t, func(x *site) {
			startNotifyingSite(x)
			x.inject(siteFaults{work: take(10 * time.Minute)})
			x.enqueue(1, core.Task{Queue: queue})
			x.wait(11 * time.Minute)
			x.repair()
			x.enqueue(200, core.Task{})
			x.wait(time.Minute)

			x.inject(siteFaults{work: take(time.Hour)})
			x.enqueue(5, core.Task{})
			x.wait(7 * time.Minute)
			x.wantNotices("work~* (queue q) overdue")
		})
	}
}

func TestUsuallyLongTasksAreNotStalled(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: take(8 * time.Minute)})
		x.enqueue(1, core.Task{})
		x.wait(9 * time.Minute)
		x.enqueue(6, core.Task{})
		x.wait(20 * time.Minute)
		x.wantNotices()
	})
}

func TestUnservedAlertEndsWhileTheBacklogDrains(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		const name = "work~* (queue q) "
		startMonitor(x)
		restartPod(x)
		x.inject(siteFaults{work: take(10 * time.Second)})
		x.enqueue(100, core.Task{})
		x.wait(2 * time.Minute)
		x.pods["a"].stop()
		x.wait(45 * time.Second)
		x.wantNotices() // the earlier wait does not shorten the grace period
		x.wait(time.Minute)
		x.wantNotices(name + "unserved")
		restartPod(x)
		x.wait(30 * time.Second)
		x.wantNotices(name+"unserved", name+"recovered")
	})
}

func TestRollbackReplacesItsSymptoms(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startMonitor(x)
		x.addJob("earlier --every 1m")
		x.wait(2 * time.Minute)

		x.inject(siteFaults{rollback: "the store has lost writes"})
		x.addJob("j --every 1m")
		x.enqueue(1, core.Task{ID: "1"})
		x.wait(5 * time.Minute)
		x.wantNotices("earlier unserved", "cluster (store-rollback) degraded")
		for _, shown := range [][]shownProblem{x.doctorProblems(), x.dashboardProblems(), x.whyProblems("j"), x.whyProblems("work~1")} {
			if len(shown) != 1 || shown[0].Kind != health.StoreRollback {
				t.Errorf("got %+v", shown)
			}
		}

		x.repair()
		restartPod(x)
		x.wait(time.Minute)
		if open := x.notifiedProblems(); len(open) > 0 {
			t.Errorf("after the repair: %+v", open)
		}
	})
}

func TestFailedReadOfTasksNeitherMutesJobsNorResolvesAlerts(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.enqueue(1, core.Task{Handler: "gone"})
		x.inject(siteFaults{work: failAlways})
		x.enqueue(1, core.Task{ID: "1", Retry: core.Retry{Max: 5, Delay: 3 * time.Minute, Cap: 3 * time.Minute}})
		x.wait(7 * time.Minute) // the third attempt has failed, and the fourth is not due during the test

		x.inject(siteFaults{work: failAlways, badKey: "job/work~1"})
		x.addJob("j --every 10s")
		x.wait(time.Minute)
		x.wantNotices("gone~* (queue q) unserved", "j failing")
		if _, out := x.try("why " + notify.JobID); !strings.Contains(out, "cannot check the tasks") {
			t.Errorf("the notifier does not show its error: %s", out)
		}
	})
}

func TestQueuesAndDoctorAgreeDuringAHold(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		x.enqueue(1, core.Task{})
		x.wait(time.Minute)
		check := func(want int) {
			t.Helper()
			code, _ := x.try("doctor")
			if _, out := x.try("queues"); code != want || strings.Contains(out, "problem:") != (want == ExitFailed) {
				t.Errorf("doctor exits with %d, want %d; queues prints %s", code, want, out)
			}
		}
		check(ExitFailed)
		x.run("maintenance hold --queue q --reason move")
		check(ExitOK)
	})
}
