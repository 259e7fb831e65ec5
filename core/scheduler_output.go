package core

import (
	"context"
	"fmt"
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
	recs, err := s.store.Get(ctx, GetQuery{Keys: []string{outputKey(run.Job, run.Token)}, Spec: true})
	if err != nil {
		return Output{}, fmt.Errorf("cannot read the output of run %s: %w", run, err)
	}
	o, err := decodeOutput(&recs[0])
	if err != nil {
		return o, fmt.Errorf("cannot read the output of run %s: %w", run, err)
	}
	return o, nil
}

// eraseOutputs prepends history entries that overwrite the stored handler output when a request
// deletes a job. The job's tombstone remains for several minutes, and the output should not remain
// readable during that time.
func (x *request) eraseOutputs(sp *spec, history []Entry) []Entry {
	if x.next.Mode != modeDeleted || x.st.Mode == modeDeleted {
		return history
	}
	var lines []Entry
	st, keep, room := &x.st, sp.historySize(), MaxEntries-len(history)
	for i := len(st.Recent) - 1; i >= 0 && keep > 0; i-- {
		back := uint64(len(st.Recent) - i) //nolint:gosec // positive
		if r := &st.Recent[i]; r.HasDetails && back <= st.Seq && len(lines) < room {
			o := publicOutcome(sp, r)
			lines = append(lines, Entry{Slot: slotOf(st.Seq-back, keep), Time: r.End.time(), Data: encodeBrief(&o)})
		}
	}
	return append(lines, history...)
}
