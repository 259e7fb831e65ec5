package web

import (
	"slices"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/health"
)

func TestBlockedJoinsHaveSeparateAlerts(t *testing.T) {
	t.Parallel()
	join := func(id, missing string, succeeded ...jobtype.UpstreamSuccess) core.JobStatus {
		return core.JobStatus{ID: id, Join: &jobtype.JoinStatus{Missing: []string{missing}, Succeeded: succeeded}}
	}
	x := health.NewCluster(&admin.Survey{Jobs: []core.JobStatus{join("r1", "e1"), join("r2", "e2", jobtype.UpstreamSuccess{}), join("r3", "unknown")}})
	x.Required = health.KnownJobs{"e1": nil, "e2": nil}
	var got []string
	for _, a := range alertsOf(x.Problems()) {
		got = append(got, string(a.Severity)+": "+a.Title+": "+a.Detail)
	}
	want := []string{
		"severe: r1 is blocked by an upstream job: waiting for e1 (does not exist)",
		"severe: r2 is blocked by an upstream job: waiting for e2 (does not exist)",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
