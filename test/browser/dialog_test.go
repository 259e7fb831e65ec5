package browser

import (
	"fmt"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// TestRelease_DialogSubmitsOnce clicks "Run now" again while the first request is in flight.
func TestRelease_DialogSubmitsOnce(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(core.Job{ID: "pay", Handler: "work", Schedule: core.Manual(), Overlap: core.OverlapAllow})
	v.do("open the dialog", desktop(), navigate(v.base+"#/jobs/pay"), see("Definition"), click(`.head [data-do=run]`), see("Run pay now?"))
	requests := evaluate[int](v, `{
		const send = fetch, button = document.querySelector("dialog .main");
		let posts = 0;
		window.fetch = (url, options) => {
			if (options.method === "POST") posts++;
			return send(url, options);
		};
		button.click();
		button.click();
		new Promise(resolve => button.closest("dialog").addEventListener("close", () => resolve(posts)));
	}`)
	v.do("it runs", see("done with"))
	if j, err := v.s.Job(t.Context(), "pay"); err != nil || requests != 1 || j.Counts.Fires != 1 {
		t.Errorf("%d requests started %d runs: %v", requests, j.Counts.Fires, err)
	}
	v.checkScriptErrors()
}

// TestRelease_BulkRunRetriesOnlyFailedJobs submits a bulk "Run now" again after it has failed for one job.
func TestRelease_BulkRunRetriesOnlyFailedJobs(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	a, b := core.Job{ID: "a", Handler: "work", Schedule: core.Manual()}, core.Job{ID: "b", Handler: "work", Schedule: core.Manual()}
	v.put(a, b)
	v.do("select both", desktop(), navigate(v.base+"#/jobs"), see("2 jobs"), click(`[data-do=choose][data-id=a]`), see("1 job selected"),
		click(`.bulk [data-do=all]`), see("2 jobs selected"), click(`.bulk [data-do=run]`), see("Run 2 jobs now?"))
	if err := v.s.Delete(t.Context(), "b"); err != nil {
		t.Fatal(err)
	}
	v.do("one fails", click("dialog .main"), see("a started and will not start again"))
	v.put(b)
	v.do("try again", click("dialog .main"), closed)
	for _, id := range []string{"a", "b"} {
		v.do("it runs", navigate(v.base+"#/jobs/"+id), wait(fmt.Sprintf(`document.querySelector("h1")?.textContent === %q`, id)), see("done with"))
		if j, err := v.s.Job(t.Context(), id); err != nil || j.Counts.Fires != 1 {
			t.Errorf("%s has %d runs: %v", id, j.Counts.Fires, err)
		}
	}
	v.checkScriptErrors()
}
