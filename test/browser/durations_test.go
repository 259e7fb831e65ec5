package browser

import (
	"context"
	"iter"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// A slowingHistory is an archive in which every job has run every two hours for 40 days. The runs have
// slowed from 20 s to about 2 min, and every hundredth has failed. Each log has one long line.
type slowingHistory struct {
	archive.Reader

	note  string
	reads atomic.Int32
}

func (h *slowingHistory) Missing(context.Context, archive.OutcomeQuery) ([]string, error) {
	return []string{h.note}, nil
}

func (h *slowingHistory) Outcomes(_ context.Context, q archive.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	const runs = 480
	h.reads.Add(1)
	latest := time.Now().Add(-time.Hour)
	return func(yield func(core.Outcome, error) bool) {
		for age := range runs {
			o := core.Outcome{Kind: core.Succeeded, Cause: core.CauseSchedule, Count: 1, Ended: latest.Add(-time.Duration(age) * 2 * time.Hour)}
			n := runs - age
			o.Started = o.Ended.Add(-time.Duration(20+n*n/2400+n*7%11) * time.Second)
			o.Trigger = core.Trigger{Job: q.Job, Fire: o.Started}
			if age%100 == 20 {
				o.Kind = core.Failed
				o.Error = longText
			}
			if o.Ended.Before(q.Since) || !yield(o, nil) {
				return
			}
		}
	}
}

func (*slowingHistory) Lines(_ context.Context, q archive.LinesQuery) (archive.LinesPage, error) {
	log := archive.Log{Job: q.Job, Fire: time.Now(), Attempt: 1, Attempts: []int{1}, Lines: 1, Complete: true}
	return archive.LinesPage{Log: log, Lines: []archive.Line{{Number: 1, Text: longText}}}, nil
}

// runSucceeded waits until the job page shows the outcome of a successful run.
func runSucceeded() step {
	return wait(`document.querySelector(".why h2")?.textContent.endsWith("done")`)
}

func TestRelease_DurationChart(t *testing.T) {
	t.Parallel()
	history := &slowingHistory{note: "some outcomes may be missing"}
	v := newVisitor(t, web.Options{Archive: history})
	v.put(hourly("billing/export", "work"))
	v.do("the chart", desktop(), navigate(v.base+"#/jobs/billing~export"), see("Run history"), loaded(),
		see("475 successful runs and 5 failed runs. The job has become slower."), see("Some outcomes may be missing."))
	v.do("its table", click(".durations summary"), wait(`document.querySelectorAll(".durations tbody tr").length === 60`))
	rises := evaluate[bool](v, `(() => {
		const line = document.querySelector(".durations .median");
		return line.getPointAtLength(0).y > 80 && line.getPointAtLength(line.getTotalLength()).y < 60;
	})()`)
	if !rises {
		t.Error("the line of the medians does not rise")
	}
	for _, problem := range v.accessibilityProblems() {
		t.Error(problem)
	}
	v.do("close the table", click(".durations summary"))
	v.shot("durations")
	v.do("a phone", chromedp.EmulateViewport(320, 844), wait(`document.querySelector(".durations").scrollIntoView(), true`))
	v.fitsPhones("durations")

	v.do("a live update", click(".head [data-do=run]"), click("dialog .main"), closed, runSucceeded(), see("475 successful runs"))
	if history.reads.Load() != 1 {
		t.Errorf("the archive was read %d times", history.reads.Load())
	}
	v.do("refresh", click(".durations .chips :last-child"), see("476 successful runs"))
	v.do("one day", click(`.durations [data-days="1"]`), see("13 successful runs."))
	v.checkScriptErrors()
}

func TestRelease_DurationChartWithoutArchive(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(hourly("a", "work"), hourly("b", "work"))
	v.do("no runs", desktop(), navigate(v.base+"#/jobs/a"), see("No runs ended in this period"), see("There is no archive"))
	v.do("one run", click(".head [data-do=run]"), click("dialog .main"), closed, runSucceeded(),
		click(".durations .chips :last-child"), see("1 successful run."))
	v.do("another job", navigate(v.base+"#/jobs/b"), see("No runs ended in this period"))
	v.checkScriptErrors()
}

// TestRelease_DurationChartReadsTheArchive has more runs than the store keeps.
func TestRelease_DurationChartReadsTheArchive(t *testing.T) {
	t.Parallel()
	v := visitArchive(t, 25, 1)
	v.do("the chart", desktop(), navigate(v.base+"#/jobs/team~export"), see("25 successful runs."))
	v.checkScriptErrors()
}
