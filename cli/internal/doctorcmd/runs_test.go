package doctorcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// TestDoctorReportsRunProblems checks the findings for stuck, slow and failing jobs.
func TestDoctorReportsRunProblems(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	ended := func(kind core.OutcomeKind, took time.Duration) core.Outcome {
		return core.Outcome{Kind: kind, Started: now.Add(-took), Ended: now}
	}
	ok, bad, skipped := ended(core.Succeeded, 10*time.Second), ended(core.Failed, time.Second), core.Outcome{Kind: core.SkippedOverlap, Ended: now}
	for _, c := range []struct {
		name    string
		running time.Duration // duration of the current run; 0 if there is none
		behind  int
		recent  []core.Outcome
		want    string // expected findings, severe first
	}{
		{"as usual", 40 * time.Second, 40, []core.Outcome{ok}, ""},
		{"short", 55 * time.Second, 55, nil, ""},
		{"hangs", time.Hour, 3600, []core.Outcome{skipped, ok}, "severe: jobs: 1 job is blocked by a run that has not ended: j for 1h0m0s on p (recent runs took at most 10s), while 3600 fire times passed"},
		{"first run hangs", time.Hour, 60, nil, "severe: jobs: 1 job is blocked by a run that has not ended: j for 1h0m0s on p, while 60 fire times passed"},
		{"long", time.Hour, 0, []core.Outcome{ok}, "notice: jobs: 1 job is running much longer than usual: j for 1h0m0s on p (recent runs took at most 10s)"},
		{"long, and nothing to compare with", 10 * time.Hour, 0, nil, ""},
		{"failing", 0, 0, []core.Outcome{bad, skipped, bad, bad, ok}, "notice: jobs: the recent runs of 1 job failed: j"},
		{"only run failed", 0, 0, []core.Outcome{bad}, "notice: jobs: the recent runs of 1 job failed: j"},
		{"failed twice", 0, 0, []core.Outcome{bad, bad, ok}, ""},
	} {
		job := core.JobStatus{Job: core.Job{ID: "j"}, Behind: c.behind, Recent: c.recent}
		if c.running > 0 {
			job.Pending = []core.RunStatus{{Run: core.Run{Claimed: now.Add(-c.running), Pod: "p"}, State: core.RunStarted}}
		}
		var runs runProblems
		d := &diagnosis{}
		runs.check(&job, now)
		runs.report(d)
		got := ""
		for _, f := range d.Findings {
			got += f.Severity + ": " + f.About + ": " + f.Problem
			if f.Remedy == "" || strings.Join(f.Jobs, " ") != "j" {
				t.Errorf("%s: %+v", c.name, f)
			}
		}
		if got != c.want {
			t.Errorf("%s: got  %q\nwant %q", c.name, got, c.want)
		}
	}
}

func TestFailingDoesNotDependOnTheHistory(t *testing.T) {
	t.Parallel()
	for _, recent := range [][]core.Outcome{nil, {{Kind: core.Failed}}, {{Kind: core.SkippedOverlap}}} {
		for times, want := range map[int]bool{failureStreak - 1: false, failureStreak: true} {
			job := core.JobStatus{Recent: recent, Counts: core.Counts{Succeeded: 1}, FailureStreak: &core.FailureStreak{Times: times}}
			if failing(&job) != want {
				t.Errorf("%d failures with the history %v: want failing to be %v", times, recent, want)
			}
		}
	}
}
