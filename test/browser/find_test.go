package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// visibleCount waits until exactly n elements that match a selector are visible.
func visibleCount(selector string, n int) step {
	return wait(fmt.Sprintf(`[...document.querySelectorAll(%q)].filter(e => e.checkVisibility()).length === %d`, selector, n))
}

// checkLayout checks the accessibility of the page, and that it fits on a phone.
func (v *visitor) checkLayout(name string) {
	v.t.Helper()
	v.shot(name)
	for _, problem := range v.accessibilityProblems() {
		v.t.Errorf("%s: %s", name, problem)
	}
	v.fitsPhones(name)
}

func TestRelease_RunsPage(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	invoices := hourly("billing/invoices", "work")
	invoices.OnSuccess = []string{longJob}
	v.put(invoices, hourly(longJob, "work"), hourly("billing/export", "colored"), hourly("copy", "long"))
	for _, id := range []string{"billing/invoices", "billing/export", "copy"} {
		v.must(v.s.RunNow(t.Context(), id))
	}
	v.do("all runs", desktop(), navigate(v.base+"#/jobs"), click(`header [href="#/runs"]`), visibleCount(".to-log", 4), see("disk full"), see("recent history of each job"))
	v.checkLayout("runs")
	v.do("manual runs", click("[name=manual]"), visibleCount(".runs li", 3))
	v.do("an error", typeIn("[name=q]", "DISK"), chromedp.KeyEvent(kb.Enter), visibleCount(".runs li", 1), see("billing/export"))
	v.do("an outcome", typeIn("[name=outcome]", "succeeded"), see("No runs in this list match"))
	const filtered = "#/runs?job=billing&outcome=succeeded&manual=true"
	v.do("a job", typeIn("[name=q]", ""), typeIn("[name=job]", "billing"), click(".run-filter button"), wait(`location.hash === "`+filtered+`"`))
	v.do("the same URL later", navigate("about:blank"), navigate(v.base+filtered), visibleCount(".runs li", 1),
		wait(`[...new FormData(document.querySelector(".run-filter")).values()].join() === "billing,,succeeded,true"`))
	v.do("its log", click(".to-log"), see("done with"))
	v.checkScriptErrors()
}

func TestRelease_FindTasks(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	tasks := []core.Task{{Handler: "work", ID: "web/mail-1"}, {Handler: "colored", ID: "1", AtMostOnce: true}}
	fail := func(from, to int) {
		for i := from; i < to; i++ {
			tasks = append(tasks, core.Task{Handler: "bad", ID: fmt.Sprint("shop/order-", i), Payload: core.JSON("the payload"), AtMostOnce: true})
		}
		v.must(v.s.EnqueueAll(t.Context(), tasks))
	}
	fail(0, 12)
	v.do("groups", desktop(), navigate(v.base+"#/tasks"), see("12 tasks"), see("disk full"), see("9 more"), visibleCount(".error", 2), visibleCount(".payload", 0))
	v.do("expand a row", click(".tasks summary"), visibleCount(".payload", 1), see("the payload"))
	v.checkLayout("failed-tasks")
	fail(12, 100)
	v.do("more than a page", see("99 tasks on this page"), click("#task"))
	v.shot("many-failed-tasks")
	v.do("the next page", click(".center a"), see("1 task on this page"))
	v.do("finished tasks", click(".states [data-k=finished]"), see("work~web/mail-1"), visibleCount(".tasks > li", 1))
	v.shot("finished-tasks")
	v.do("search", navigate(v.base+"#/"), click("#search"), typeIn("#search", "web/mail-1"), firstResult("Search tasks"), chromedp.KeyEvent(kb.Enter),
		see("work~web/mail-1"))
	v.do("search one handler", typeIn("#task", "shop/"), chromedp.KeyEvent(kb.Enter), click(".handlers summary"), click(`.handlers [href$="=work"]`),
		see("Tasks of work"), see("No matching tasks"))
	v.checkScriptErrors()
}
