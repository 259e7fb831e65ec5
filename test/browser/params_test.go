package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/web"
)

func paramInput(name string) string { return fmt.Sprintf(`dialog [name="params.%s"]`, name) }

// showsValue waits until a list of parameters has exactly this text, and the page has no element from it.
func showsValue(value string) step {
	return wait(fmt.Sprintf(`[...document.querySelectorAll(".values dd")].some(e => e.innerText === %q) && !document.querySelector("img")`, value))
}

func TestRelease_OperatorRunsAJobWithParameters(t *testing.T) {
	t.Parallel()
	const markup = `<img src=x> "a"  'b' $(id) ${pw} &amp;`
	v := newVisitor(t, web.Options{Trust: nobody})
	v.put(core.Job{
		ID: "invoices/resend", Handler: "long", Schedule: core.Manual(),
		Description: "Sends a customer's <b>bills</b> again.", Runbook: "https://wiki.example.com/invoices",
		Params: []core.Param{
			{Name: "customer", Help: "The number in the ticket, such as C-1042.", Pattern: "C-[0-9]+", Required: true},
			{Name: "copies", Type: jobtype.ParamInteger, Default: "1"},
			{Name: "since", Type: jobtype.ParamDate, Default: "2026-01-01"},
			{Name: "format", Type: jobtype.ParamChoice, Choices: []string{"pdf", "xml"}, Default: "xml"},
			{Name: "dry_run", Type: jobtype.ParamBoolean},
			{Name: "note"},
		},
	})
	v.do("open", chromedp.EmulateViewport(390, 844), navigate(v.base))
	v.signIn("support", admintype.Grant{Role: admintype.RoleOperator, Prefixes: []string{"invoices/"}})
	v.do("find it by its description", typeIn("#search", "bills"), firstResult("invoices/resend"), chromedp.KeyEvent("\r"),
		see("<b>bills</b> again. Runbook"), click(".head [data-do=run]"))
	v.do("bad values", typeIn(paramInput("customer"), "1042"), typeIn(paramInput("copies"), "two"), click("dialog .main"),
		see(`"1042" is not allowed. The number in the ticket, such as C-1042. Use one line of text that matches "C-[0-9]+".`),
		wait(`document.querySelector("dialog").innerText.split("The number in the ticket").length === 2`),
		see("a whole number such as 42"), wait(`document.activeElement.name === "params.customer"`))
	v.fitsPhones("params-error")
	v.do("a pasted space", typeIn(paramInput("customer"), "C-1042 "), click("dialog .main"), see("starts or ends with a space"), see("The number in the ticket"))
	v.do("good values", typeIn(paramInput("customer"), "C-1042"), typeIn(paramInput("copies"), "2"), typeIn(paramInput("note"), markup),
		click("dialog .main"), closed, see("Output so far"), showsValue(markup), clearToasts())
	v.fitsPhones("params-running")
	v.do("cancel", click("[data-do=cancel]"), click("dialog .main"), closed, see("Run this again"), showsValue(markup), clearToasts())

	v.do("the audit log", navigate(v.base+"#/audit"), see(`customer="C-1042"`), see("<img src=x>"))
	v.do("another value", navigate(v.base+"#/runs?q=C-7"), see("No runs in this list match"))
	v.do("find the run", navigate(v.base+"#/runs?q=C-1042"), see("note=<img src=x>"))
	v.fitsPhones("params-runs")
	v.do("repeat it", click(".runs .title a"), click(".redo [data-do=run]"), see("Run invoices/resend again?"), click("dialog .main"),
		closed, see("Cancel this run"))

	job, err := v.s.Job(t.Context(), "invoices/resend")
	v.must(nil, err)
	want := core.NewParamValues(map[string]string{
		"customer": "C-1042", "copies": "2", "since": "2026-01-01", "format": "xml", "dry_run": "false", "note": markup,
	})
	if job.Counts.Fires != 2 || job.Recent[0].Params != want || job.Pending[0].Params != want {
		t.Errorf("%d runs, with %v and %v", job.Counts.Fires, job.Recent[0].Params, job.Pending[0].Params)
	}
	v.checkScriptErrors()
}

func TestRelease_AlertLinksToTheJobsRunbook(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	job := hourly("backup", "bad")
	job.Description, job.Runbook = "Copies the <b>database</b>.", "https://wiki.example.com/backup"
	v.put(job)
	v.must(v.s.RunNow(t.Context(), job.ID))
	v.do("the alert", navigate(v.base), see(job.Description), wait(fmt.Sprintf(`document.querySelector('.needs a[href=%q]')`, job.Runbook)))
	v.checkScriptErrors()
}

func TestRelease_FormDeclaresAndUsesAParameter(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(core.Job{ID: "send", Handler: "exec", Schedule: core.Manual(), Params: []core.Param{{Name: "old"}}, Payload: core.RawJSON([]byte(`{"argv":["true"]}`))})
	v.do("edit", desktop(), navigate(v.base+"#/edit/send"), typeIn("#f-params", `[{"name": "who"}]`),
		typeIn("#f-command", `echo ${params.who} "${params.who}"`), click("form.edit .main"), see("Saved send"))
	got := v.definition("send")
	if !strings.Contains(got, `{"argv":["echo","${params.who}","${params.who}"]}`) || !strings.Contains(got, `"params":[{"name":"who"}]`) {
		t.Errorf("the job is %s", got)
	}
	v.checkScriptErrors()
}
