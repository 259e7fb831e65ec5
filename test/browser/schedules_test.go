package browser

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/web"
)

// saveAs submits the form, and checks a part of the stored definition of the job "report".
func (v *visitor) saveAs(want string) {
	v.t.Helper()
	v.do("save", clearToasts(), click("form.edit .main"), see("Definition"))
	if got := v.definition("report"); !strings.Contains(got, want) {
		v.t.Errorf("stored %s, want it to contain %s", got, want)
	}
}

// TestRelease_FormEditsUnionIntervalAndJoin gives one job several schedules, then an interval after
// completion, and then required jobs.
func TestRelease_FormEditsUnionIntervalAndJoin(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	edit := navigate(v.base + "#/edit/report")
	v.do("two schedules", desktop(), navigate(v.base+"#/new"), typeIn("#f-id", "report"), typeIn("#f-handler", "long"),
		typeIn("#f-schedule", "0 9 29 2 *"), typeIn("#f-zone", "Europe/Paris"), click("[data-do=addSchedule]"),
		typeIn("#f-schedule-2", "0 7 29 2 *"), typeIn("#f-zone-2", "Mars"), wait(`document.querySelector("[aria-invalid]")?.id === "f-zone-2"`),
		typeIn("#f-zone-2", "Asia/Seoul"), see("(07:00 KST)"))
	v.shot("union")
	v.fitsPhones("union")
	v.saveAs(`"cron 0 9 29 2 * Europe/Paris; cron 0 7 29 2 * Asia/Seoul"`)
	v.do("change one part", edit, see("; and "), typeIn("#f-schedule", "0 8 29 2 *"))
	v.saveAs(`"cron 0 8 29 2 * Europe/Paris; cron 0 7 29 2 * Asia/Seoul"`)

	v.do("an interval", edit, click("[data-do=removeSchedule]"), wait(`document.getElementById("f-zone").value === "Asia/Seoul"`),
		typeIn("#f-schedule", "at 2100-01-01 12:00"), see("at 2100-01-01T03:00:00Z"), wait(`!!document.getElementById("f-zone")`),
		typeIn("#f-schedule", "every 5h"), typeIn("#f-interval", "completion"), see("A new job runs immediately"))
	v.saveAs(`"every 5h after completion"`)
	v.do("it runs", see("The next run is scheduled when the current run ends"), navigate(v.base+"#/jobs"), see("after this run"))

	v.do("a join", edit, wait(`document.getElementById("f-interval")?.value === "completion"`), click(`[data-k=upstream] summary`),
		typeIn("#f-requires", "orders, "+longJob), typeIn("#f-requires_within", "6h"),
		see("needs an on_success link"), see("After all required jobs have succeeded"))
	v.fitsPhones("join-form")
	v.saveAs(`"requires":["orders","` + longJob + `"],"requires_within":"6h0m0s"`)
	v.do("the warning", see("Saved report. Warning: "), click("#toasts button"), wait(`!document.querySelector("#toasts p")`))
	before := v.definition("report")
	v.do("edit nothing", edit, see("needs an on_success link"))
	v.saveAs(before)
	v.checkScriptErrors()
}

func TestRelease_JoinShowsTheMissingJob(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(core.Job{ID: "report", Handler: "work", Schedule: core.Manual(), Requires: []string{"orders", longJob}},
		core.Job{ID: "orders", Handler: "work", Schedule: core.Manual(), OnSuccess: []string{"report"}})
	if _, err := v.s.RunNow(t.Context(), "orders"); err != nil {
		t.Fatal(err)
	}
	v.do("the job's page", desktop(), navigate(v.base+"#/jobs/report"),
		see("orders succeeded at"), see(longJob+" missing"), see("Explanation"), see("each run needs new successes"),
		wait(`document.body.innerText.split("does not exist").length === 2`), see(`with report in its field "Run after a success"`))
	v.fitsPhones("join")
	v.do("the list", navigate(v.base+"#/jobs"), wait(`document.querySelector("[data-k=report] .what")?.textContent.includes("`+longJob+`")`))
	v.checkScriptErrors()
}

func TestRelease_BackfillNamesTheFullJoin(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(hourly("orders", "work"))
	fills, err := json.Marshal([]jobtype.Fill{{Count: 3, FullJoin: "report", WaitsFor: "stock"}, {Count: 2}})
	if err != nil {
		t.Fatal(err)
	}
	v.do("add backfills to the job's status", desktop(), navigate(v.base+"#/jobs"), wait(`(() => {
		const parse = JSON.parse;
		JSON.parse = (...args) => {
			const response = parse(...args);
			return response?.fills ? { ...response, fills: `+string(fills)+` } : response;
		};
		return true;
	})()`))
	v.do("the job's page", navigate(v.base+"#/jobs/orders"),
		see("A backfill has 3 fire times left. It waits until stock is backfilled too, because the join report is full."),
		wait(`document.querySelector(".state").textContent.endsWith("A backfill has 2 fire times left. Stop backfill")`))
	v.checkScriptErrors()
}

func TestRelease_PausedJoinOffersToEditOnlyExistingJobs(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(core.Job{ID: "report", Handler: "work", Schedule: core.Manual(), Requires: []string{"orders", "gone"}},
		core.Job{ID: "orders", Handler: "work", Schedule: core.Manual()})
	if err := v.s.Pause(t.Context(), "report", "", time.Time{}); err != nil {
		t.Fatal(err)
	}
	v.do("the job's page", desktop(), navigate(v.base+"#/jobs/report"), see("This required job does not exist. Create it"),
		wait(`!!document.querySelector('#join [href="#/edit/orders"]') && !document.querySelector('#join [href="#/edit/gone"]')`))
	v.checkScriptErrors()
}
