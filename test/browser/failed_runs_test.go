package browser

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

func TestRelease_FailedCustomRunsCanBeDismissed(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	job := core.Job{ID: "invoices", Handler: "bad", Schedule: core.Cron("0 0 29 2 *", "UTC"), Params: []core.Param{{Name: "customer", Default: "all"}}}
	v.put(job)
	for _, customer := range []string{"C-1", "C-2"} {
		if _, err := v.s.RunWithParams(t.Context(), job.ID, map[string]string{"customer": customer}); err != nil {
			t.Fatal(err)
		}
	}
	v.do("the alert", desktop(), navigate(v.base), headline("A manual run of invoices failed", "late"), see("dismiss the 2 failures on its page"),
		firstAlertIsColored())
	v.shot("failed-runs-alert")
	v.do("the job", navigate(v.base+"#/jobs/invoices"), see("2 manual runs failed"))
	v.shot("failed-runs-job")
	v.do("dismiss", click("[data-do=dismiss]"), click("dialog .main"), closed, navigate(v.base+"#/"), headline("No problems", ""))
	v.checkScriptErrors()
}

func TestRelease_FailedBackfillIsRepeatedForItsOwnTime(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(core.Job{ID: "invoices", Handler: "bad", Schedule: core.Cron("0 0 29 2 *", "UTC")})
	night := time.Date(2020, time.February, 29, 0, 0, 0, 0, time.UTC)
	if _, err := v.s.Backfill(t.Context(), "invoices", night, night.Add(time.Second)); err != nil {
		t.Fatal(err)
	}
	v.do("the job", desktop(), navigate(v.base+"#/jobs/invoices"), see("1 manual run failed"))
	v.do("repeat", click("[data-do=again]"), click("dialog .main"), closed, see("2 failed"), see("1 manual run failed"))
	if j, err := v.s.Job(t.Context(), "invoices"); err != nil || !j.Recent[0].Nominal.Equal(night) {
		t.Errorf("the job has the outcomes %+v: %v", j.Recent, err)
	}
	v.checkScriptErrors()
}
