package core

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/step"
)

// Output returns the recent output of a run in progress on any pod. The run argument should come
// from [JobStatus.Pending]. Only its Job and Token fields are used.
//
// A pod publishes a run's output every two seconds, so the result is empty for the first two
// seconds of the run. The result is also empty after the run has ended. For a finished run, read
// [Outcome.Output] instead.
func (s *Scheduler) Output(ctx context.Context, run Run) (Output, error) {
	if err := s.CheckVisible(ctx, run.Job); err != nil {
		return Output{}, err
	}
	recs, err := s.store.Get(ctx, GetQuery{Keys: []string{step.OutputKey(run.Job, run.Token)}, Spec: true})
	if err != nil {
		return Output{}, fmt.Errorf("cannot read the output of run %s: %w", run, err)
	}
	o, err := step.DecodeOutput(&recs[0])
	if err != nil {
		return Output(o), fmt.Errorf("cannot read the output of run %s: %w", run, err)
	}
	return Output(o), nil
}
