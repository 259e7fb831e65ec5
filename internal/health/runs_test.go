package health

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// TestRunProblems checks stuck, slow and failing jobs.
func TestRunProblems(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	ended := func(kind core.OutcomeKind, took time.Duration) core.Outcome {
		return core.Outcome{Kind: kind, Started: now.Add(-took), Ended: now}
	}
	ok := ended(core.Succeeded, 10*time.Second)
	bad := ended(core.Failed, time.Second)
	skipped := core.Outcome{Kind: core.SkippedOverlap, Ended: now}
	for _, c := range []struct {
		name    string
		running time.Duration // duration of the current run; 0 if there is none
		behind  int
		recent  []core.Outcome
		want    string
	}{
		{"as usual", 40 * time.Second, 40, []core.Outcome{ok}, ""},
		{"short", 55 * time.Second, 55, nil, ""},
		{"hangs", time.Hour, 3600, []core.Outcome{skipped, ok}, "severe: job-hung: running for 1h0m0s on p (recent runs took at most 10s), while 3600 fire times passed"},
		{"first run hangs", time.Hour, 60, nil, "severe: job-hung: running for 1h0m0s on p, while 60 fire times passed"},
		{"long", 14 * time.Minute, 0, []core.Outcome{ok}, "notice: job-hung: running for 14m0s on p (recent runs took at most 10s)"},
		{"late", 15 * time.Minute, 0, []core.Outcome{ok}, "severe: job-hung: running for 15m0s on p (recent runs took at most 10s)"},
		{"long after quick failures", time.Hour, 0, []core.Outcome{ended(core.Failed, time.Second)}, "notice: job-hung: running for 1h0m0s on p (recent runs took at most 1s)" + "notice: job-failing: the run failed"},
		{"long, and nothing to compare with", 10 * time.Hour, 0, nil, ""},
		{"failing", 0, 0, []core.Outcome{bad, skipped, bad, bad, ok}, "severe: job-failing: the run failed"},
		{"only run failed", 0, 0, []core.Outcome{bad}, "notice: job-failing: the run failed"},
		{"failed twice", 0, 0, []core.Outcome{bad, bad, ok}, "notice: job-failing: the run failed"},
		{"blocks the next night", 24 * time.Hour, 1, nil, "severe: job-hung: running for 24h0m0s on p, while 1 fire time passed"},
		{"hangs again", time.Hour, 60, []core.Outcome{ended(core.Cancelled, time.Hour)}, "severe: job-hung: running for 1h0m0s on p, while 60 fire times passed"},
	} {
		job := core.JobStatus{ID: "j", Behind: c.behind, Recent: c.recent, FailureStreak: streakOf(c.recent)}
		if c.running > 0 {
			job.Pending = []core.RunStatus{{Claimed: now.Add(-c.running), Pod: "p", State: core.RunStarted}}
		}
		judge := Judge{Now: now}
		got := describe(judge.hungRun(&job)) + describe(judge.ratedFailure(&job))
		if got != c.want {
			t.Errorf("%s: got  %q\nwant %q", c.name, got, c.want)
		}
	}
}

// streakOf returns the streak of a job whose whole history is recent, newest first.
func streakOf(recent []core.Outcome) *jobtype.FailureStreak {
	var streak *jobtype.FailureStreak
	for i := 0; i < len(recent) && recent[i].Kind != core.Succeeded; i++ {
		if recent[i].Kind == core.Failed {
			streak = cmp.Or(streak, new(jobtype.FailureStreak))
			streak.Times++
			streak.Since = recent[i].Fire
		}
	}
	return streak
}

func TestFailingDoesNotDependOnTheHistory(t *testing.T) {
	t.Parallel()
	for _, recent := range [][]core.Outcome{nil, {{Kind: core.Failed}}, {{Kind: core.SkippedOverlap}}} {
		for times, want := range map[int]bool{severeStreak - 1: false, severeStreak: true} {
			job := core.JobStatus{Recent: recent, Counts: core.Counts{Succeeded: 1}, FailureStreak: &jobtype.FailureStreak{Times: times}}
			if new(Judge).ratedFailure(&job).IsSevere() != want {
				t.Errorf("%d failures with the history %v: want severe to be %v", times, recent, want)
			}
		}
	}
}

func TestHungRunAfterCompletion(t *testing.T) {
	t.Parallel()
	now := time.Now()
	quick := []core.Outcome{{Kind: core.Succeeded, Started: now.Add(-time.Second), Ended: now}}
	for _, c := range []struct {
		running time.Duration
		recent  []core.Outcome
		want    string
	}{
		{20 * time.Minute, quick, "while 20 intervals passed"},
		{20 * time.Minute, nil, ""},
		{time.Hour, nil, "while 60 intervals passed"},
	} {
		job := core.JobStatus{
			ID: "poll", Schedule: core.AfterCompletion(time.Minute),
			Pending: []core.RunStatus{{Claimed: now.Add(-c.running), State: core.RunStarted}},
			Recent:  c.recent,
		}
		if got := describe((&Judge{Now: now}).hungRun(&job)); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("after %v: got %q, want %q", c.running, got, c.want)
		}
	}
}

func TestHungRunWithoutOverdueFireTimes(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	quick := []core.Outcome{{Kind: core.Succeeded, Started: now.Add(-time.Second), Ended: now}}
	manual := core.Job{Schedule: core.Manual()}
	everyMinute := core.Every(time.Minute)
	for name, c := range map[string]struct {
		job     core.Job
		running time.Duration
		queued  int
		recent  []core.Outcome
		severe  bool
	}{
		"many queued":            {manual, 2 * time.Minute, 10, quick, true},
		"many behind first run":  {manual, 2 * time.Minute, 10, nil, false},
		"one queued":             {manual, 2 * time.Minute, 1, quick, false},
		"one behind a long run":  {manual, time.Hour, 1, quick, true},
		"none queued":            {manual, 14 * time.Minute, 0, quick, false},
		"every pod":              {core.Job{EveryPod: "*", Schedule: everyMinute}, 11 * time.Minute, 0, quick, true},
		"every pod, nightly":     {core.Job{EveryPod: "*", Schedule: core.Cron("0 0 * * *", "UTC")}, 3 * time.Hour, 0, quick, true},
		"every pod, overlapping": {core.Job{EveryPod: "*", Schedule: everyMinute, Overlap: core.OverlapAllow}, time.Hour, 1, quick, false},
	} {
		job := core.JobStatus{Job: c.job, Next: c.job.Schedule.Next(now), Recent: c.recent}
		job.Pending = []core.RunStatus{{Claimed: now.Add(-c.running), State: core.RunStarted}}
		if c.job.Overlap == core.OverlapAllow {
			job.LastSuccess = now
		}
		for range c.queued {
			job.Pending = append(job.Pending, core.RunStatus{State: core.RunQueued})
		}
		if p := (&Judge{Now: now}).hungRun(&job); (p != nil && p.IsSevere()) != c.severe {
			t.Errorf("%s: got %q, want severe to be %v", name, describe(p), c.severe)
		}
	}
}

func describe(p *Problem) string {
	if p == nil {
		return ""
	}
	return fmt.Sprintf("%s: %s: %s", p.Severity, p.Kind, p.Cause)
}

func TestFailedJoinCanWaitOnlyIfAllUpstreamJobsRunSoon(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for slowest, want := range map[time.Duration]bool{time.Minute: true, 24 * time.Hour: false} {
		report := []string{"report"}
		x := &Judge{Now: now, Jobs: []core.JobStatus{
			{ID: "a", Schedule: core.AfterCompletion(time.Minute), OnSuccess: report, Pending: []core.RunStatus{{}}},
			{ID: "b", OnSuccess: report, Next: now.Add(slowest)},
			{ID: "report", Join: &jobtype.JoinStatus{Missing: []string{"a", "b"}}},
		}}
		if got := x.canWait(&x.Jobs[2]); got != want {
			t.Errorf("b fires in %v: canWait is %v", slowest, got)
		}
	}
}
