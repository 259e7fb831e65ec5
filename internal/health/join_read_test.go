package health

import (
	"context"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// anyJobReader has a job for every ID.
type anyJobReader struct{}

func (anyJobReader) Job(_ context.Context, id string) (core.JobStatus, error) {
	return core.JobStatus{ID: id}, nil
}

func TestMissingUpstreamJobsAreReadFirst(t *testing.T) {
	joins := []core.JobStatus{
		{ID: "first", Requires: []string{"a", "b"}, Join: &jobtype.JoinStatus{Missing: []string{"b"}}},
		{ID: "second", Requires: []string{"c", "d"}, Join: &jobtype.JoinStatus{Missing: []string{"d"}}},
	}
	required, err := ReadRequiredJobs(t.Context(), anyJobReader{}, joins, 2)
	if err != nil || len(required) != 2 || required["b"] == nil || required["d"] == nil {
		t.Errorf("the known jobs are %v, want b and d; error: %v", required, err)
	}
}
