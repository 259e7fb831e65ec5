package browser

import (
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// TestTasksPage goes from the overview to a failed task, retries it and finds it again. It then
// opens and edits a job. The IDs contain every allowed punctuation mark.
func TestTasksPage(t *testing.T) {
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
	v.do("find it", typeIn("#task", "flaky~"+odd), chromedp.KeyEvent(kb.Enter), see("finished"), click(".needs .title a"), see("luck at last"))
	v.do("a snoozed task", navigate(v.base+"#/jobs/later,1"), see("snoozed"), see("Rate limit 5/1h: 1 start in the current window"))
	v.shot("task")
	v.put(hourly(odd, "work"))
	v.do("a job", click(`header a[href="#/jobs"]`), see("1 job"), click("a.row"), see("Definition"), click(`[href^="#/edit"]`), see("Edit "+odd))
	v.do("edit it", typeIn("#f-payload", "7"), click("form.edit .main"), see("Saved "+odd), see("Definition"))
	v.do("run it", click(`.head [data-do=run]`), see("Run "+odd+" now?"), click("dialog .main"), see("done with 7"), closed)
	v.checkScriptErrors()
}
