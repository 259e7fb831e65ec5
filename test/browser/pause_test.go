package browser

import (
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

func (v *visitor) job(id string) core.JobStatus {
	v.t.Helper()
	j, err := v.s.Job(v.t.Context(), id)
	if err != nil {
		v.t.Fatal(err)
	}
	return j
}

// putDueSoon stores an hourly job that fires within a second. If that fire time has passed by the
// time the job is stored, it chooses another.
func (v *visitor) putDueSoon(job core.Job) {
	v.t.Helper()
	waitfor.Condition(v.t, "the job is stored before its first fire time", func() bool {
		first := time.Now().Add(time.Second).Truncate(time.Second)
		job.Schedule = core.Every(time.Hour).From(first)
		v.put(job)
		stored := v.job(job.ID)
		return stored.Next.Equal(first) || stored.Counts.Fires > 0
	})
}

func TestRelease_BulkActionsKeepOtherPauses(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(hourly("held", "work"), hourly("free", "work"))
	if err := v.s.Pause(t.Context(), "held", "audit", time.Time{}); err != nil {
		t.Fatal(err)
	}
	v.do("choose both", desktop(), navigate(v.base+"#/jobs"), see("audit"), click("[data-do=choose]"), click("[data-do=all]"), see("2 jobs selected"))
	for _, resume := range [][]step{
		{click("#toasts button")},
		{click(".bulk [data-do=resume]"), see("held: audit"), click("dialog .main"), closed},
	} {
		v.do("pause", clearToasts(), click(".bulk [data-do=pause]"), typeIn("dialog [name=reason]", "deploy"), click("dialog .main"), closed)
		if p := v.job("held").Paused; p == nil || p.Reason != "audit" || v.job("free").Paused == nil {
			t.Fatalf("after the pause: held %v, free %v", p, v.job("free").Paused)
		}
		v.do("resume", slices.Concat([]step{see("existing pause was kept")}, resume, []step{see("free resumed")})...)
		if held, free := v.job("held").Paused, v.job("free").Paused; held == nil || free != nil {
			t.Fatalf("after the resume: held %v, free %v", held, free)
		}
	}
	v.checkScriptErrors()
}

func TestRelease_SkipQueuedRunAndUndo(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(core.Job{ID: "holder", Handler: "long", Group: "g", Schedule: core.Manual()})
	holder, err := v.s.RunNow(t.Context(), "holder")
	if err != nil {
		t.Fatal(err)
	}
	v.do("fill the group", desktop(), navigate(v.base+"#/jobs/holder"), see("Output so far"))
	v.putDueSoon(core.Job{ID: "a", Handler: "work", Group: "g"})
	skip := []step{click(".state [data-do=skip]"), click("dialog .main"), closed}
	v.do("wait in the group", navigate(v.base+"#/jobs/a"), see("1 pending"))
	v.do("skip the queued run", skip...)
	if c := v.job("a").Counts; c.SkippedMisfire != 1 || c.Pending != 0 {
		t.Fatalf("after the skip: %+v", c)
	}
	v.do("see the skip", see("1 skipped manually"))
	v.do("skip the next run", skip...)
	v.do("undo that", click("[data-do=unskip]"), see("of a undone"))
	if c := v.job("a").Counts; c.SkippedMisfire != 1 {
		t.Errorf("after the undo: %+v", c)
	}
	if err := v.s.Cancel(t.Context(), holder, ""); err != nil {
		t.Error(err)
	}
	v.checkScriptErrors()
}

func TestRelease_DownstreamJobPage(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(core.Job{ID: "load", Handler: "work", Schedule: core.Manual()},
		core.Job{ID: "extract", Handler: "work", Schedule: core.Manual(), OnSuccess: []string{"load"}})
	if _, err := v.s.RunNow(t.Context(), "extract"); err != nil {
		t.Fatal(err)
	}
	v.do("see the upstream job and a success that is not red", desktop(), navigate(v.base+"#/jobs/load"), see("It runs after extract succeeds"),
		wait(`[...document.querySelectorAll('p.soft')].some(p => p.innerText.startsWith('after extract@'))`))
	v.checkScriptErrors()
}
