package core

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Output returns the recent output of a run in progress on any pod. The run argument should come
// from [JobStatus.Pending]. Only its Job and Token fields are used.
//
// A pod publishes a run's output every two seconds, so the result is empty for the first two
// seconds of the run. The result is also empty after the run has ended. For a finished run, read
// [jobtype.Outcome.Output] instead.
func (s *Scheduler) Output(ctx context.Context, run Run) (jobtype.Output, error) {
	if err := authz.CheckVisible(ctx, s.client, run.Job); err != nil {
		return jobtype.Output{}, err
	}
	recs, err := s.store.Get(ctx, GetQuery{Keys: []string{step.OutputKey(run.Job, run.Token)}, Spec: true})
	if err != nil {
		return jobtype.Output{}, fmt.Errorf("cannot read the output of run %s: %w", run, err)
	}
	o, err := step.DecodeOutput(&recs[0])
	if err != nil {
		return o, fmt.Errorf("cannot read the output of run %s: %w", run, err)
	}
	return o, nil
}
