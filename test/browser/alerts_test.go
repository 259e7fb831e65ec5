package browser

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/web"
)

var terminalText = regexp.MustCompile(`belfry [a-z]+|--[a-z]+|\d\dT\d\d:`)

func (v *visitor) hasNoTerminalText() {
	v.t.Helper()
	if text := evaluate[string](v, `document.querySelector("main").innerText`); terminalText.MatchString(text) {
		v.t.Errorf("the page has %q:\n%s", terminalText.FindAllString(text, -1), text)
	}
}

func TestRelease_AlertsLinkToTheirRemedies(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	orders, stock := hourly("shop/orders", "work"), hourly("stock", "bad")
	orders.OnSuccess = []string{"report"}
	stock.Description = "Counts <b>stock</b>."
	stock.Runbook = "https://wiki.example/stock"
	stock.OnSuccess = []string{"report"}
	v.put(orders, stock, hourly("prices", "work"), core.Job{ID: "poll", Handler: "unknown", Schedule: core.Every(10 * time.Minute)},
		core.Job{ID: "report", Handler: "work", Schedule: core.Manual(), Requires: []string{"shop/orders", "stock", "prices"}})
	_, runErr := v.s.RunNow(t.Context(), "stock")
	_, taskErr := v.s.Enqueue(t.Context(), core.Task{ID: "mail-1", Handler: "bad", AtMostOnce: true})
	if err := errors.Join(runErr, taskErr, v.s.Pause(t.Context(), "shop/orders", "", time.Now().Add(3*time.Hour))); err != nil {
		t.Fatal(err)
	}

	v.do("the alerts", desktop(), navigate(v.base), see("stock failed"), see("resume shop/orders"), click(".rest summary"), see("1 task has failed"),
		wait(`document.querySelector(".lane[data-k=report] .says.bad")?.textContent === "blocked"`),
		wait(`parseFloat(getComputedStyle(document.querySelector(".steady"), "::before").width) < 10`))
	v.hasNoTerminalText()
	v.shot("alerts")
	v.fitsPhones("alerts")
	v.do("follow a link", click(`.needs p [href="#/jobs/shop~orders"]`), see("It resumes automatically"))
	v.do("the join's page", desktop(), navigate(v.base+"#/jobs/report"), see("resume shop/orders"), see("Explanation"))
	v.hasNoTerminalText()
	v.do("the list", navigate(v.base+"#/jobs"), see("paused until"))
	v.hasNoTerminalText()
	v.do("the timeline", navigate(v.base+"#/day"), see("3 jobs had problems"))
	v.fitsPhones("blocked-day")

	v.do("the runbook", navigate(v.base+"#/"), see("Counts <b>stock</b>. Runbook"),
		wait(`[...document.querySelectorAll(".needs [target]")].join() === "https://wiki.example/stock"`))
	v.fitsPhones("runbook-alert")
	if evaluate[bool](v, `import("./params.js").then(m => Boolean(m.about({ runbook: "javascript:void 0" })))`) {
		t.Error("a script is accepted as a runbook")
	}

	v.put(core.Job{ID: "on-demand", Handler: "work", Schedule: core.Manual()})
	v.do("a job without a schedule", navigate(v.base+"#/jobs/on-demand"), see(`start it with "Run now"`))
	v.do("a search with a result", desktop(), click("#search"), typeIn("#search", "on-dem"), firstResult("on-demand"),
		wait(`document.querySelector("#found").lastChild.innerText === "Search tasks…"`))
	v.checkScriptErrors()
}

func TestRelease_AdviceRendersParts(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.do("load the page", navigate(v.base), wait(`localStorage.belfryZone = "UTC"`))
	check := func(call, want string) {
		t.Helper()
		const script = `import("./advice.js").then(m => m.%s.flat(9).map(n => n.hash ? "[" + n.text + "](" + n.hash + ")" : n.textContent ?? n).join(""))`
		if got := evaluate[string](v, fmt.Sprintf(script, call)); got != want {
			t.Errorf("%s:\n got %s\nwant %s", call, got, want)
		}
	}
	const fire = "2020-01-01T03:00:00Z"
	at := time.Date(2020, 1, 1, 3, 0, 0, 0, time.UTC)
	for want, parts := range map[string][]health.RemedyPart{
		"[run a again](#/jobs/a?fire=" + fire + ") for Wed 1 Jan 2020 03:00": {{Text: "run a again", Page: "jobs", Job: "a", Fire: at}, {Text: " for "}, {Time: at}},

		"[retry http~web/1](#/jobs/http,web~1)":         {{Text: "retry http~web/1", Page: "jobs", Job: "http~web/1"}},
		"[uncordon ann's pod](#/maintenance)":           {{Text: "uncordon ann's pod", Page: "maintenance"}},
		"[their list](#/tasks?queue=a%26b&state=ready)": {{Text: "their list", Page: "tasks", Query: map[string]string{"state": "ready", "queue": "a&b", "handler": ""}}},
	} {
		encoded, err := json.Marshal(parts)
		if err != nil {
			t.Fatal(err)
		}
		check(fmt.Sprintf(`advice("for a terminal", %s)`, encoded), want)
	}
	check(`advice("run belfry job run a")`, "run belfry job run a")
	check(`readable("late by 1h30m0s (since `+fire+`)")`, "late by 1 h 30 min (since Wed 1 Jan 2020 03:00)")
	const names = "for sync-5m, copy-" + fire + " and 2020-99-99T03:00:00Z"
	check(`readable("`+names+`")`, names)
	v.checkScriptErrors()
}
