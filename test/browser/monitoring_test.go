package browser

import (
	"fmt"
	"testing"

	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/web"
)

func TestRelease_HoldFormKeepsStrictness(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.must(nil, admin.New(v.s).Hold(t.Context(), admintype.Hold{Reason: "restored", Strict: true}))
	const box = "dialog [name=strict]"
	checked := func(want bool) step { return wait(fmt.Sprintf(`document.querySelector(%q).checked === %v`, box, want)) }
	queue := func(name string) step { return typeIn("dialog [name=queue]", name) }
	submit := click("dialog .main")

	v.do("open the form", desktop(), navigate(v.base+"#/maintenance"), see("held: restored (strict"), click("[data-do=hold]"), checked(true))
	v.do("the preset follows the queue", queue("other"), checked(false), queue(""), checked(true))
	v.do("extend", typeIn("dialog [name=reason]", "extended"), submit, closed, see("extended (strict"))
	v.do("weaken", click("[data-do=hold]"), click(box), typeIn("dialog [name=reason]", "checked"), checked(false), submit, closed,
		see("checked (notifications and the job belfry:heartbeat continue)"), see("is no longer strict"))
	v.checkScriptErrors()
}

// TestRelease_FailureCountsThatAreLowerBounds renders responses with values that occur only if the
// incident log is full, or if a job's state has no failure streak.
func TestRelease_FailureCountsThatAreLowerBounds(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(hourly("job", "work"))
	renders := func(module, route, changes, pattern string) step {
		const script = `(window.results ??= {})[%[3]q] ??= Promise.all([import(%[1]q), fetch(%[2]q).then(r => r.json())])
			.then(([{ page }, data]) => {
				const changed = Object.assign(data, %[3]s);
				results[%[3]q] = [page.render(changed, 'job', new URLSearchParams(), () => {})].flat(9).map(e => e?.textContent).join('');
			}), /%[4]s/.test(results[%[3]q])`
		return wait(fmt.Sprintf(script, module, "api/v1/"+route, changes, pattern))
	}
	const since = `since: '2026-01-02T03:00:00Z'`
	v.do("the job page", desktop(), navigate(v.base+"#/jobs/job"), see("Next run"),
		renders("./job.js", "jobs/job", `{ health: { state: 'failing', times: 5, at_least: true, `+since+` } }`, `Failed at least 5 times in a row, since [^.]+ or earlier\.`),
		renders("./job.js", "jobs/job", `{ health: { state: 'failing', times: 1, at_least: true } }`, `Failed at least 1 time in a row\.`))
	v.do("the Now page",
		renders("./now.js", "overview", `{ needs: [{ kind: 'failing', title: 'job', times: 5, at_least: true, `+since+` }] }`, `jobsince .+ or earlier`),
		renders("./now.js", "overview", `{ recovered_count: 1, recovered: [{ job: 'job', count: 2, at_least: true, last: { kind: 'failed', fire: data.now } }] }`,
			`failed at least 2 times`))
	v.checkScriptErrors()
}
