package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/notify"
)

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

func TestWhyIgnoresTheStoreForAFinishedTask(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		restartPod(x)
		x.enqueue(1, core.Task{ID: "1"})
		x.wait(10 * time.Second)
		x.pods["a"].stop()
		x.inject(siteFaults{rollback: "the store has lost writes"})
		if shown := x.whyProblems("work~1"); len(shown) > 0 {
			t.Errorf("got %+v", shown)
		}
	})
}
