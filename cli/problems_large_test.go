package cli

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/health"
)

func manualJobs(n int) []core.Job {
	jobs := make([]core.Job, n)
	for i := range jobs {
		jobs[i] = core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Queue: "q", Schedule: core.Manual()}
	}
	return jobs
}

func TestDoctorAllReadsEveryUpstreamJob(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		const joins = 250 // a plain diagnosis reads 200 upstream jobs
		jobs := manualJobs(admin.MaxSurvey + 1)
		for i := range joins {
			jobs[i].Requires = []string{fmt.Sprint("gone-", i)}
		}
		jobs[joins].Requires = []string{jobs[joins+1].ID}
		jobs[joins+1].OnSuccess = []string{jobs[joins].ID}
		x.must(x.client.Put(x.t.Context(), jobs...))

		_, out := x.try("doctor --all --output json")
		var diagnosis struct {
			Findings []struct {
				Jobs []string `json:"jobs"`
			} `json:"findings"`
		}
		x.must(json.Unmarshal([]byte(out), &diagnosis))
		named := 0
		for _, f := range diagnosis.Findings {
			named += len(f.Jobs)
		}
		if named != joins {
			t.Errorf("doctor names %d jobs, want %d: %.2000s", named, joins, out)
		}
	})
}

func TestLargeClusterShowsAMissedSuccessAtOnce(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		restartPod(x)
		jobs := manualJobs(admin.MaxSurvey + 1)
		jobs[len(jobs)/2].Labels = map[string]string{core.LabelSuccessWithin: "2m"}
		x.must(x.client.Put(x.t.Context(), jobs...))
		if shown := x.dashboardProblems(); len(shown) > 0 {
			t.Errorf("at the start: %+v", shown)
		}
		x.wait(2*time.Minute + time.Second)
		if shown := x.dashboardProblems(); len(shown) != 1 || shown[0].Kind != health.JobSilent {
			t.Errorf("after the limit: %+v", shown)
		}
	})
}
