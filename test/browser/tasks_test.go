package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// TestRelease_QueuesOverview finds stranded tasks on the Tasks page, reads their payloads, and cancels them
// after a preview.
func TestRelease_QueuesOverview(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	tasks := slices.Repeat([]core.Task{{Handler: "renamed", Payload: core.JSON(strings.Repeat("long", 500))}}, 30)
	tasks = append(tasks, core.Task{Handler: "work", ID: "kept", At: time.Now().Add(time.Hour)})
	if _, err := v.s.EnqueueAll(t.Context(), tasks); err != nil {
		t.Fatal(err)
	}
	v.do("the problem", chromedp.EmulateViewport(390, 844, chromedp.EmulateMobile), navigate(v.base+"#/tasks"), see("due, peak 30"),
		see("30 tasks cannot start"), click(`.needs .title a`), see("Ready tasks of renamed in queue default"), click(".tasks summary"), see("longlong"), see("Show all 2.0 kB"))
	v.shot("phone-queues")
	if width := evaluate[int](v, `document.documentElement.scrollWidth`); width > 390 {
		t.Errorf("the page is %d pixels wide", width)
	}
	v.do("cancel them", click(`.needs [data-do=bulk]`), see("This covers ready, waiting, running"), see("30 tasks will be cancelled"), click("dialog .main"), see("30 tasks cancelled"), closed)
	if _, err := v.s.Job(t.Context(), "work~kept"); err != nil {
		t.Errorf("a task of another handler: %v", err)
	}

	later := time.Now().Add(time.Hour)
	if _, err := v.s.EnqueueAll(t.Context(), []core.Task{
		{Handler: "campaign", Queue: "mail"},
		{Handler: "campaign", Queue: "mail", At: later},
		{Handler: "campaign", Queue: "mail", At: later},
		{Handler: "receipt", ID: "kept", Queue: "mail", At: later},
		{Handler: "campaign", ID: "kept", At: later},
	}); err != nil {
		t.Fatal(err)
	}
	v.do("cancel one state", navigate(v.base+"#/tasks?state=ready&queue=mail&handler=campaign"), see("Ready tasks of campaign"), see("Cancel all ready"),
		click(`.listed [data-state=ready]`), see("This covers only ready tasks"), see("running tasks continue"), see("1 task will be cancelled"),
		click("dialog .main"), see("1 task cancelled"), closed, see("No ready tasks"))
	v.do("cancel the other states", click(`.listed [data-do=bulk]:not([data-state])`), see("Cancel all unfinished tasks of campaign in queue mail?"),
		see("2 tasks will be cancelled"), click("dialog .main"), see("2 tasks cancelled"), closed)
	for _, id := range []string{"receipt~kept", "campaign~kept"} {
		if _, err := v.s.Job(t.Context(), id); err != nil {
			t.Errorf("a task outside the filter: %v", err)
		}
	}
	v.checkScriptErrors()
}

// TestRelease_BusyQueuesComeFirst also checks that a queue keeps its position after its last task is gone.
func TestRelease_BusyQueuesComeFirst(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	if _, err := v.s.Enqueue(t.Context(), core.Task{Handler: "work", Queue: "mail"}); err != nil {
		t.Fatal(err)
	}
	const inOrder = `[...document.querySelectorAll(".queues > li")].map(li => li.dataset.k).join() === "mail,default"`
	v.do("a busy queue", chromedp.EmulateViewport(390, 844, chromedp.EmulateMobile), navigate(v.base+"#/tasks"), see("1 due and 0 running"), wait(inOrder))
	v.do("its task is gone", click(`.needs [data-do=bulk]`), see("1 task will be cancelled"), click("dialog .main"), closed,
		see("0 due and 0 running in 2 queues"), wait(inOrder))
	v.checkScriptErrors()
}

// TestRelease_IdleQueuesLeaveFailedTasksInSight uses queues that are empty, or whose only task is due later.
func TestRelease_IdleQueuesLeaveFailedTasksInSight(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ empty, scheduled int }{{empty: 5}, {empty: 15}, {empty: 10, scheduled: 5}} {
		t.Run(fmt.Sprintf("%d-%d", tc.empty, tc.scheduled), func(t *testing.T) {
			t.Parallel()
			v := newVisitor(t, web.Options{})
			idle := tc.empty + tc.scheduled
			for i := range idle {
				task, err := v.s.Enqueue(t.Context(), core.Task{Handler: "work", Queue: fmt.Sprint("team-", i), At: time.Now().Add(time.Hour)})
				if err == nil && i < tc.empty {
					err = v.s.Delete(t.Context(), task.Job)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			if _, err := v.s.Enqueue(t.Context(), core.Task{Handler: "bad", ID: "invoice-7", AtMostOnce: true}); err != nil {
				t.Fatal(err)
			}
			v.do("open", chromedp.EmulateViewport(1280, 720), navigate(v.base+"#/tasks"), see(fmt.Sprintf("in %d queues", idle+1)), see("bad~invoice-7"))
			v.shot(fmt.Sprintf("idle-queues-%d-%d", tc.empty, tc.scheduled))
			if bottom := evaluate[float64](v, `document.querySelector(".tasks > li").getBoundingClientRect().bottom`); bottom > 720 {
				t.Fatalf("the failed task ends %v pixels from the top of the window", bottom)
			}
			v.do("unfold the idle queues", click("details.rest > summary"), see("team-4"))
			v.checkScriptErrors()
		})
	}
}

// TestRelease_RetryNow starts the next attempt of a task an hour before its retry is due.
func TestRelease_RetryNow(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	task, err := v.s.Enqueue(t.Context(), core.Task{Handler: "flaky", ID: "1", Retry: core.Retry{Max: 1, Delay: time.Hour}})
	if err != nil {
		t.Fatal(err)
	}
	v.do("the waiting retry", desktop(), navigate(v.base+"#/tasks?state=retrying"), see("no luck yet"), see("Retry now"))
	v.do("retry now", click(`[data-do=retry][aria-label="Retry now flaky~1"]`), see("flaky~1 will run again"), see("No retrying tasks"))
	v.do("the second attempt", navigate(v.base+"#/jobs/flaky,1"), see("luck at last"))
	if job, err := v.s.Job(t.Context(), task.Job); err != nil || job.Counts.Fires != 1 {
		t.Errorf("the retry must continue the first run: %+v, %v", job.Counts, err)
	}

	if _, err := v.s.Enqueue(t.Context(), core.Task{Handler: "bad", ID: "2", Retry: core.Retry{Max: 1, Delay: time.Hour}}); err != nil {
		t.Fatal(err)
	}
	v.do("retry all now", navigate(v.base+"#/tasks?state=retrying"), see("bad~2"), click(`.listed [data-action=retry]`),
		see("1 task will be retried"), click("dialog .main"), see("1 task retried"), closed, see("No retrying tasks"))
	v.checkScriptErrors()
}

func TestRelease_RetryOnTheTasksOwnPage(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	if _, err := v.s.Enqueue(t.Context(), core.Task{Handler: "flaky", ID: "1", AtMostOnce: true}); err != nil {
		t.Fatal(err)
	}
	const cannotStart = `!document.querySelector("[data-do=retry], [data-do=run], [data-do=again], [data-do=backfill]")`
	v.do("retry", desktop(), navigate(v.base+"#/jobs/flaky,1"), see("no luck yet"), click(`.head [data-do=retry]`), see("luck at last"), wait(cannotStart))
	v.checkScriptErrors()
}

func TestRelease_EraseFailedTasks(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	if _, err := v.s.Enqueue(t.Context(), core.Task{Handler: "bad", ID: "1", AtMostOnce: true}); err != nil {
		t.Fatal(err)
	}
	v.do("erase", desktop(), navigate(v.base+"#/tasks"), see("bad~1"), click(`.listed [data-action=erase]`),
		see("1 task and 1 error will be erased"), click("dialog .main"), see("1 task and 1 error erased"), closed, see("No failed tasks"))
	v.checkScriptErrors()
}

// TestRelease_TasksPage goes from the overview to a failed task, retries it and finds it again. It then
// opens and edits a job. The IDs contain every allowed punctuation mark.
func TestRelease_TasksPage(t *testing.T) {
	t.Parallel()
	const odd = "auth0|1/=#$%2F%&!?*'()"
	v := newVisitor(t, web.Options{})
	for _, task := range []core.Task{
		{Handler: "flaky", ID: odd, AtMostOnce: true},
		{Handler: "bad", ID: "invoice-7", AtMostOnce: true},
		{Handler: "later", ID: "1", Group: "smtp", GroupRate: core.Rate{Starts: 5, Per: time.Hour}},
	} {
		if _, err := v.s.Enqueue(t.Context(), task); err != nil {
			t.Fatal(err)
		}
	}
	v.do("the overview", desktop(), navigate(v.base), see("2 tasks have failed"), click(`.needs a[href="#/tasks"]`), see("no luck yet"), see("flaky~"+odd))
	v.shot("tasks")
	v.do("retry", click(`[data-do=retry][data-id^=flaky]`), see("will run again"), wait(`document.querySelectorAll("[data-do=retry]").length === 1`))
	v.do("find it", typeIn("#task", "flaky~"+odd), chromedp.KeyEvent(kb.Enter), see("finished (succeeded)"), click(".tasks .acts a"), see("luck at last"))
	v.do("a snoozed task", navigate(v.base+"#/jobs/later,1"), see("snoozed"), see("Rate limit 5/1h: 1 start in the current window"))
	v.shot("task")
	v.put(hourly(odd, "work"))
	v.do("a job", click(`header a[href="#/jobs"]`), see("1 job"), click("a.row"), see("Definition"), click(`[href^="#/edit"]`), see("Edit "+odd))
	v.do("edit it", typeIn("#f-payload", "7"), click("form.edit .main"), see("Saved "+odd), see("Definition"))
	v.do("run it", click(`.head [data-do=run]`), see("Run "+odd+" now?"), click("dialog .main"), see("done with 7"), closed)
	v.checkScriptErrors()
}

// TestRelease_NoRetryAfterDeadline opens the pages of two failed tasks, one of which is past its deadline.
func TestRelease_NoRetryAfterDeadline(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.must(v.s.Enqueue(t.Context(), core.Task{
		Handler: "bad", ID: "1", Retry: core.Retry{Max: core.NoTaskRetries}, Deadline: time.Now().Add(time.Hour),
	}))
	expired, err := v.s.Enqueue(t.Context(), core.Task{Handler: "unserved", ID: "2", Deadline: time.Now().Add(5 * time.Second)})
	if err != nil {
		t.Fatal(err)
	}
	const hasRetry = `!!document.querySelector(".head [data-do=retry]")`
	v.do("before the deadline", desktop(), navigate(v.base+"#/jobs/bad,1"), wait(hasRetry))
	v.must(v.s.WaitTask(t.Context(), expired.Job))
	v.do("after the deadline", navigate(v.base+"#/jobs/unserved,2"), see("the deadline passed"), wait("!"+hasRetry))
	v.checkScriptErrors()
}
