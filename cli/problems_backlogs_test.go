package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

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

func TestDailyRateDoesNotHideAStall(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		x.run("queues set q --rate 8640/24h") // a running pod would need up to two seconds to obey
		startNotifyingSite(x)
		x.enqueue(200, core.Task{})
		x.wait(3 * time.Minute)
		x.wantNotices()

		x.inject(siteFaults{work: take(time.Hour)})
		x.wait(8 * time.Minute)
		x.wantNotices("work~* (queue q) overdue")
	})
}

// A new pod does not know when the queue last started a task.
func TestSlowRateIsNoStallAfterARestart(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		x.run("queues set q --rate 12/1h")
		startMonitor(x)
		restartPod(x)
		x.enqueue(20, core.Task{})
		x.wait(11 * time.Minute)
		x.pods["a"].stop()
		restartPod(x)
		for range 10 {
			x.wait(30 * time.Second)
			x.run("doctor")
		}
		x.wantNotices()
	})
}
