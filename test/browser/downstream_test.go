package browser

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/web"
)

func TestRelease_RunFormNamesDownstreamJobs(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{Trust: nobody})
	manual := func(id string) core.Job { return core.Job{ID: id, Handler: "work", Schedule: core.Manual()} }
	extract, report := manual("a/extract"), manual("a/report")
	extract.Params = []core.Param{{Name: "customer", Default: "all"}}
	extract.OnSuccess = []string{"a/paused", "a/missing", "b/hidden"}
	extract.OnFailure = []string{"a/alarm"}
	extract.OnEnd = []string{"a/cleanup", "a/report"}
	report.Requires = []string{"a/extract", "a/stock"}
	v.put(extract, report, manual("a/paused"), manual("b/hidden"), manual("a/alarm"), manual("a/cleanup"))
	if err := v.s.Pause(t.Context(), "a/paused", "", time.Time{}); err != nil {
		t.Fatal(err)
	}

	v.do("open", desktop(), navigate(v.base))
	v.signIn("support", admintype.Grant{Role: admintype.RoleOperator, Prefixes: []string{"a/"}})
	v.do("open the form", navigate(v.base+"#/jobs/a~extract"), click(".head [data-do=run]"), see("which get their default values"))
	v.shot("run-form-downstream")
	const want = `a/alarm, if the run fails
a/cleanup, when the run ends
a/paused, if the run succeeds (skipped while it is paused)
a/report, if the run succeeds and completes the join of a/extract, a/stock
b/hidden, if the run succeeds`
	if got := evaluate[string](v, `document.querySelector("dialog .downstream ul").innerText`); got != want {
		t.Errorf("the form lists:\n%s", got)
	}
	v.do("a job without links", click("dialog .main"), closed, navigate(v.base+"#/jobs/a~alarm"), wait(`document.querySelector("h1").innerText.includes("alarm")`),
		click(".head [data-do=run]"), see("Run a/alarm now?"), wait(`!document.querySelector("dialog .downstream")`))
	v.checkScriptErrors()
}
