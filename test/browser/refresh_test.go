package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// These tests cover the parts of a page that its event stream does not update.

// TestRelease_SearchFindsNewJobs also checks that an update keeps the user's selection.
func TestRelease_SearchFindsNewJobs(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.do("no result", desktop(), navigate(v.base), see("No jobs yet"), typeIn("#search", "mail/"), firstResult("No job found"))

	v.put(hourly("mail/b", "work"), hourly("mail/c", "work"))
	v.do("select the second job", visibleCount("#found li", 3), firstResult("mail/b"), chromedp.KeyEvent(kb.ArrowDown))

	v.put(hourly("mail/a", "work"))
	v.do("open it", firstResult("mail/a"), chromedp.KeyEvent(kb.Enter), wait(`location.hash === "#/jobs/mail~c"`))
	v.checkScriptErrors()
}

func TestRelease_SearchRecoversFromAnError(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(hourly("mail", "work"))
	v.do("an error", desktop(), navigate(v.base), see("1 job"), failRequests("jobs?"), typeIn("#search", "mail"), firstResult("not responding"))
	v.do("the result", restoreRequests(), firstResult("mail"))
	v.checkScriptErrors()
}

// interceptRequests makes fetch return promise, a JavaScript expression, for the URLs that contain part.
// Event streams are not affected.
func interceptRequests(part, promise string) step {
	return wait(fmt.Sprintf(`window.realFetch = fetch.bind(window),
		window.fetch = (url, init) => url.includes(%q) ? %s : realFetch(url, init)`, part, promise))
}

// failRequests simulates a network error.
func failRequests(part string) step {
	return interceptRequests(part, `Promise.reject(new TypeError())`)
}

func restoreRequests() step { return wait(`window.fetch = realFetch`) }

// holdPolls records the URLs that the page fetches in "fetched", and keeps the timers of its polls from
// firing until firePolls. The timer that watches the event stream is not a poll.
func holdPolls() step {
	return wait(`(() => {
		const [read, later] = [fetch, setTimeout];
		window.fetched = [];
		window.held = [];
		window.fetch = (url, init) => (fetched.push(url), read(url, init));
		const isPoll = ms => ms >= 2000 && !new Error().stack.includes("/follow.js");
		window.setTimeout = (f, ms, ...args) => isPoll(ms) ? void held.push(f) : later(f, ms, ...args);
		return true;
	})()`)
}

func firePolls() step { return wait(`held.splice(0).map(f => f())`) }

// checkFetches checks how many URLs that contain part were fetched since holdPolls.
func (v *visitor) checkFetches(part string, want int) {
	v.t.Helper()
	if got := evaluate[int](v, fmt.Sprintf(`fetched.filter(url => url.includes(%q)).length`, part)); got != want {
		v.t.Errorf("%q was fetched %d times, want %d", part, got, want)
	}
}

func TestRelease_NoNeedlessPolls(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	largeCluster := interceptRequests("q=mail", `Promise.resolve(Response.json({jobs: [], census: {stopped_early: true}}))`)
	v.do("the list", desktop(), navigate(v.base), see("No jobs yet"), largeCluster, holdPolls(), navigate(v.base+"#/jobs"), wait(`held.length`))
	v.do("leave the list", navigate(v.base+"#/"), firePolls())
	if evaluate[int](v, `held.length`) != 0 {
		t.Error("the timer of the list outlives its page")
	}

	v.do("the form", navigate(v.base+"#/new"), see("Action"))
	v.checkFetches("/pods", 1)
	v.checkFetches("/groups", 1)

	v.do("a search", typeIn("#search", "mail"), firstResult("Search more jobs"), wait(`fetched = []`), firePolls())
	v.checkFetches("q=mail", 0)
	v.checkScriptErrors()
}

func TestRelease_FurtherPagesOfJobsAreUpdated(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	var jobs []core.Job
	for i := range 102 {
		jobs = append(jobs, hourly(fmt.Sprintf("job-%03d", i), "work"))
	}
	v.put(jobs...)
	v.do("two pages", desktop(), navigate(v.base+"#/jobs"), click("[data-do=more]"), visibleCount("a.row", 102))

	v.put(hourly("first", "work")) // moves a job to the second page
	v.must(v.s.RunNow(t.Context(), "job-101"))
	v.do("the changes", visibleCount("a.row", 103), hasRun("job-101"))
	v.checkScriptErrors()
}

func TestRelease_SelectedPeriodIsUpdated(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	due := time.Now().Add(time.Hour).UTC().Truncate(10 * time.Minute)
	v.put(core.Job{ID: "a", Handler: "work", Schedule: core.At(due)})
	v.do("one job", desktop(), navigate(v.base+"#/day?at="+due.Format(time.RFC3339)), visibleCount(".due li", 1))
	v.put(core.Job{ID: "b", Handler: "work", Schedule: core.At(due)})
	v.do("two jobs", visibleCount(".due li", 2))
	v.checkScriptErrors()
}

func TestRelease_ExplanationIsUpdated(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(core.Job{ID: "report", Handler: "work", Schedule: core.Manual(), Requires: []string{"orders", "stock"}},
		core.Job{ID: "orders", Handler: "work", Schedule: core.Manual(), OnSuccess: []string{"report"}},
		core.Job{ID: "stock", Handler: "work", Schedule: core.Manual(), OnSuccess: []string{"report"}})
	const explanation = `document.querySelector(".why .facts").innerText`
	v.do("an error", desktop(), navigate(v.base), see("3 jobs"), failRequests("runs/"), navigate(v.base+"#/jobs/report"), see("not responding"))
	v.do("the explanation", restoreRequests(), wait(`(window.before = `+explanation+`).includes("stock")`))
	v.must(v.s.RunNow(t.Context(), "orders"))
	v.do("a required job has succeeded", wait(explanation+` !== before`))
	v.checkScriptErrors()
}

func TestRelease_FormCopiesTheCurrentGroupLimit(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.do("the form", desktop(), navigate(v.base+"#/new"), see("Action"))
	job := hourly("export", "work")
	job.Group, job.GroupLimit = "db", 5
	v.put(job)
	v.do("choose the group", wait(`testing.type("#f-group", ""), testing.type("#f-group", "db"), document.getElementById("f-group_limit").value === "5"`))
	v.checkScriptErrors()
}

func TestRelease_LateErrorDoesNotReplaceTheNextPage(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	holdRequest := interceptRequests("jobs/slow", `new Promise((_, reject) => { window.fail = reject; })`)
	v.do("the first page", desktop(), navigate(v.base), see("No jobs yet"), holdRequest)
	v.do("leave a page that is loading", navigate(v.base+"#/edit/slow"), wait(`window.fail`), navigate(v.base+"#/"), see("No jobs yet"))
	if !evaluate[bool](v, `fail(new TypeError()), new Promise(done => setTimeout(done)).then(() => document.body.innerText.includes("No jobs yet"))`) {
		t.Error("the error of the previous page is shown")
	}
	v.checkScriptErrors()
}
