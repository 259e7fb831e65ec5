package web

import (
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

func TestBlockedJoinsHaveSeparateAlerts(t *testing.T) {
	t.Parallel()
	join := func(id, missing string, succeeded ...core.UpstreamSuccess) core.JobStatus {
		return core.JobStatus{Job: core.Job{ID: id}, Join: &core.JoinStatus{Missing: []string{missing}, Succeeded: succeeded}}
	}
	x := &snapshot{jobs: []core.JobStatus{join("r1", "e1"), join("r2", "e2", core.UpstreamSuccess{}), join("r3", "unknown")}}
	judge := health.Judge{Required: health.RequiredJobs{"e1": nil, "e2": nil}}
	for i := range x.jobs {
		x.health = append(x.health, judge.Health(&x.jobs[i]))
	}
	var got []string
	for _, a := range x.jobAlerts() {
		got = append(got, a.Severity+": "+a.Title+": "+a.Detail)
	}
	want := []string{
		"notice: r1 is blocked by an upstream job: waiting for e1 (does not exist)",
		"severe: r2 is blocked by an upstream job: waiting for e2 (does not exist)",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestFailedJoinCanWaitOnlyIfAllUpstreamJobsRunSoon(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for slowest, want := range map[time.Duration]bool{time.Minute: true, 24 * time.Hour: false} {
		report := []string{"report"}
		x := &snapshot{now: now, jobs: []core.JobStatus{
			{Job: core.Job{ID: "a", Schedule: core.AfterCompletion(time.Minute), OnSuccess: report}, Pending: []core.RunStatus{{}}},
			{Job: core.Job{ID: "b", OnSuccess: report}, Next: now.Add(slowest)},
			{Job: core.Job{ID: "report"}, Join: &core.JoinStatus{Missing: []string{"a", "b"}}},
		}}
		x.upstream = upstreamJobs(x.jobs)
		if got := x.canWait(&x.jobs[2]); got != want {
			t.Errorf("b fires in %v: canWait is %v", slowest, got)
		}
	}
}
