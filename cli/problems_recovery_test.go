package cli

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/health"
)

// wantProblems checks the kinds and severities that doctor shows, such as "severe job-failing".
func (x *site) wantProblems(want ...string) {
	x.t.Helper()
	var got []string
	for _, p := range x.doctorProblems() {
		if p.Kind != "" {
			got = append(got, string(p.Severity)+" "+string(p.Kind))
		}
	}
	if strings.Join(got, ", ") != strings.Join(want, ", ") {
		x.t.Errorf("at %v, doctor shows %q, want %q", time.Now(), got, want)
	}
}

func (x *site) job(id string) core.JobStatus {
	x.t.Helper()
	j, err := x.client.Job(x.t.Context(), id)
	x.must(err)
	return j
}

func TestOnlyTheNightsWorkEndsAFailedNight(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		failNight(x)
		x.run("job update j --label success-within=5m")
		x.wait(10 * time.Minute)
		x.repair()

		x.run("job run j --param customer=C-1042")
		x.run("job backfill j --from -192h --to -24h")
		_, err := x.client.RunWith(x.t.Context(), "j", core.Bytes([]byte("dry run")))
		x.must(err)
		x.wait(2 * time.Minute)
		x.wantNotices("j failing")
		x.wantProblems("severe job-failing", "severe job-silent")
		x.wantOutput("why j", "correct the error that belfry why j 2000-01-01T00:01:00Z shows")
		if j := x.job("j"); !j.LastSuccess.IsZero() || j.Counts.Succeeded != 8 || len(x.whyProblems("j")) != 2 {
			t.Errorf("the last success is %v after %+v, and why shows %+v", j.LastSuccess, j.Counts, x.whyProblems("j"))
		}

		x.run("job backfill j --from -24h --to -1s")
		x.wait(time.Minute)
		x.wantNotices("j failing", "j recovered")
		x.wantProblems()
	})
}

func TestManualJobRecoversWithAnyValues(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.addJob("j --schedule manual --label success-within=5m")
		x.inject(siteFaults{work: failAlways})
		x.run("job run j")
		x.wait(10 * time.Minute)
		x.repair()
		x.run("job run j --param customer=C-1042")
		x.wait(time.Minute)
		x.wantNotices("j failing", "j recovered")
		x.wantProblems()
	})
}

func TestEveningRunDoesNotHideALostNight(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.addJob("report --requires sales --requires stock --requires-within 20m")
		x.must(x.client.Put(x.t.Context(), nightly("sales", "10 0 * * *", "report"), nightly("stock", "10 0 * * *", "report")))
		x.run("job run sales")
		x.run("job run stock")
		x.wait(time.Minute)
		x.inject(hang("sales"))
		x.wait(10 * time.Minute)
		x.run("job cancel sales")
		x.repair()
		x.wait(30 * time.Minute)
		x.wantNotices("report blocked")

		x.runFirstBackfill(x.whyProblems("report"))
		x.wait(time.Minute)
		x.wantNotices("report blocked", "report recovered")
		if runs := x.job("report").Counts.Succeeded; runs != 2 {
			t.Errorf("the report ran %d times", runs)
		}
	})
}

func TestRepairedPodIsNotReportedAgain(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startMonitor(x)
		restartPod(x)
		breakPod(x)
		x.wait(settleTime)
		x.run("maintenance cordon a")
		x.wait(3 * time.Second) // no check sees the cordon
		x.repair()
		x.run("maintenance uncordon a")
		x.wait(time.Minute)
		x.wantProblems()
		x.wantNotices("cluster (pod-failing a) degraded", "cluster (pod-failing a) recovered")
	})
}

func TestHeavy_FailingPodRecoversBySuccessesAndNotByWaiting(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startMonitor(x)
		restartPod(x)
		breakPod(x)
		x.wait(settleTime)
		x.restart("a")
		x.wait(3 * time.Hour)
		x.wantProblems("severe pod-failing")

		x.repair()
		x.enqueue(50, core.Task{})
		x.wait(time.Minute)
		x.wantNotices("cluster (pod-failing a) degraded", "cluster (pod-failing a) recovered")
	})
}

func TestHeavy_PodThatFailsAgainTheNextNightHasNotRecovered(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startMonitor(x)
		restartPod(x)
		breakPod(x)
		x.wait(3 * time.Hour) // the pod forgets its failures
		x.enqueue(80, core.Task{})
		x.wait(settleTime)
		x.wantNotices("cluster (pod-failing a) degraded")
	})
}

func TestClusterThatShrinksToOneVoterHasNotRecovered(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startMonitor(x)
		x.inject(siteFaults{findings: []core.Finding{{Topic: core.TopicMembers, Setting: "voters", Severe: true}}})
		x.wait(settleTime)
		x.inject(siteFaults{findings: []core.Finding{{Setting: "voters"}}}) // the URL does not list the members
		x.wait(settleTime)
		x.wantNotices("cluster (store-members) degraded")
		x.repair()
		x.wait(2 * time.Minute)
		x.wantNotices("cluster (store-members) degraded", "cluster (store-members) recovered")
	})
}

func TestRemovedPodTakesItsProblemAlong(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startMonitor(x)
		admin.New(x.start(core.Options{Name: "a"}).Scheduler).ReportProblems(func() []string { return []string{"cannot load the jobs file"} })
		x.wait(2 * time.Minute)
		x.pods["a"].stop()
		x.wait(time.Minute)
		x.wantProblems()
		x.wantNotices("cluster (pod-config) degraded")
		x.wait(2 * time.Minute)
		x.wantNotices("cluster (pod-config) degraded", "cluster (pod-config) recovered")
	})
}

func TestTasksThatRunOutOfRetriesHaveNotRecovered(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: failAlways})
		x.enqueue(5, core.Task{Retry: core.Retry{Max: 3, Delay: 40 * time.Second, Cap: 40 * time.Second}})
		x.wait(3 * time.Hour)
		x.wantProblems("severe tasks-failing", "notice tasks-failed")
		if open := x.notifiedProblems(); len(open) != len(x.sent()) {
			t.Errorf("a recovery was sent: %+v", x.sent())
		}

		x.repair()
		x.enqueue(1, core.Task{})
		x.wait(20 * time.Minute) // the pod has stopped publishing that success
		x.wantProblems("notice tasks-failed")
	})
}

func TestFailingTasksRecoverOnlyWhenAllAreCancelled(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: failAlways})
		x.enqueue(5, core.Task{Retry: core.Retry{Max: 20, Delay: time.Minute, Cap: 24 * time.Hour}})
		x.wait(90 * time.Minute)
		x.restart("a")
		for range 5 {
			x.wait(time.Minute)
			x.wantNotices("work~* (queue q) failing")
			remedy := x.doctorProblems()[0].Remedy
			x.run("task cancel " + remedy[strings.LastIndex(remedy, " ")+1:])
		}
		x.wait(time.Minute)
		x.wantNotices("work~* (queue q) failing", "work~* (queue q) recovered")
	})
}

func TestOpenProblemsNeedANotifierAndKeepToTheirScope(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startMonitor(x)
		restartPod(x)
		crashUntilTaskIsLost(x)
		x.wait(time.Minute)
		x.restart("a")
		x.wait(time.Minute)
		x.wantProblems("severe task-crashes")
		for queue, want := range map[string]int{"q": 1, "other": 0} {
			ctx := admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleViewer, Queues: []string{queue}}})
			survey, err := admin.New(x.client).Survey(ctx, admin.SurveyQuery{})
			x.must(err)
			if len(survey.OpenProblems) != want || !errors.Is(admin.New(x.client).SetOpenProblems(ctx, nil), core.ErrForbidden) {
				t.Errorf("the queue %s shows %+v, or its viewer may change them", queue, survey.OpenProblems)
			}
		}

		x.pods["monitor"].stop()
		x.run("job pause belfry:notify")
		x.wait(3 * health.OpenProblemsRefresh)
		x.wantProblems("notice tasks-failed")
	})
}

func TestOpenAlertSurvivesTheLossOfItsStoredProblem(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: failAlways})
		x.enqueue(5, core.Task{Retry: core.Retry{Max: 10, Delay: time.Minute, Cap: time.Hour}})
		x.wait(40 * time.Minute)
		x.pods["a"].stop()
		x.must(admin.New(x.client).SetOpenProblems(t.Context(), nil)) // as after an upgrade or a migration
		startNotifyingSite(x)
		x.wait(2 * time.Minute)
		x.wantProblems("severe tasks-failing")
		x.wantNotices("work~* (queue q) failing")
	})
}

func TestSkippedFireTimeDoesNotEndAnOverdueAlert(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startMonitor(x)
		restartPod(x)
		occupyWorkers(x)
		x.addJob("j --every 1h --misfire skip --misfire-after 1m")
		x.wait(70 * time.Minute)
		x.run("job update j --description invoices")
		x.wait(5 * time.Minute)
		if j := x.job("j"); j.Counts.SkippedMisfire != 1 {
			t.Fatalf("the fire time was not skipped: %+v", j.Counts)
		}
		x.wantNotices("j overdue")
		addLargePod(x)
		x.wait(time.Minute)
		x.wantNotices("j overdue", "j recovered")
	})
}

func TestPauseDoesNotEndTheAlertOfASilentJob(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.addJob("j --schedule manual --label success-within=5m")
		x.wait(6 * time.Minute)
		x.run("job pause j")
		x.run("job resume j")
		x.wait(10 * time.Minute)
		x.wantNotices("j silent")
		x.run("job run j")
		x.wait(time.Minute)
		x.wantNotices("j silent", "j recovered")
	})
}
