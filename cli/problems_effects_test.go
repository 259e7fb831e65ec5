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
