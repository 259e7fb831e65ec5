package core

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/jobdef"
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

// eraseOutputs prepends history entries that overwrite the stored handler output when a request
// deletes a job. The job's tombstone remains for several minutes, and the output should not remain
// readable during that time.
func (req *request) eraseOutputs(spec *jobdef.Spec, history []Entry) []Entry {
	if req.next.Mode != step.ModeDeleted || req.state.Mode == step.ModeDeleted {
		return history
	}
	var lines []Entry
	state := &req.state
	keep := spec.HistorySize()
	room := MaxEntries - len(history)
	for i := len(state.Recent) - 1; i >= 0 && keep > 0; i-- {
		back := uint64(len(state.Recent) - i) //nolint:gosec // positive
		if r := &state.Recent[i]; r.HasDetails && back <= state.Seq && len(lines) < room {
			o := step.SummaryOutcome(spec, r)
			lines = append(lines, Entry{Slot: step.SlotOf(state.Seq-back, keep), Time: r.End.Time(), Data: step.EncodeBrief(&o)})
		}
	}
	return append(lines, history...)
}
