package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// A task's results can be many times its size, so a backlog that fits in a store could exhaust the
// store by running. With Env.Terse, the results of a task add about the size of the smallest task.

// tersePastAttempts is the number of past attempts that a terse step keeps, so that a retry can
// still avoid the pods on which the run has just failed.
const tersePastAttempts = 2

// omitDetails reduces the past attempts in the state, if the step is terse. The effects keep their
// details, because the pod still logs and reports them.
func (s *stepper) omitDetails() {
	if !s.env.Terse {
		return
	}
	s.effects.Terse = true
	for i := range s.state.Runs {
		r := &s.state.Runs[i]
		kept := r.PastAttempts[max(0, len(r.PastAttempts)-tersePastAttempts):]
		r.PastAttempts = slices.Clone(kept) // copy, because the input state shares the slice
		for j := range r.PastAttempts {
			r.PastAttempts[j].shorten(0)
		}
	}
}

// terseHistoryOf is like HistoryOf, but omits output and past attempts, and shortens errors. A task's
// error is kept only in the incident list, which has a fixed length.
func terseHistoryOf(spec *jobdef.Spec, outcomes []EndedRun, pod func(session string) string) []storetype.Entry {
	outcomes = slices.Clone(outcomes)
	for i := range outcomes {
		o := &outcomes[i]
		o.Error = textutil.Head(o.Error, maxBriefText)
		o.Output = ""
		o.Run.PastAttempts = nil
	}
	entries := HistoryOf(spec, outcomes, pod)
	if !spec.IsTask() || len(outcomes) != 1 || outcomes[0].Error == "" || len(entries) == 0 {
		return entries
	}

	// An incident also enters the task's history, where a later entry in the same slot replaces it.
	// That entry matches no outcome, so readers show the summary in the state.
	blank := StoredOutcome{Kind: outcomes[0].Kind}
	return append(entries, storetype.Entry{Slot: entries[0].Slot, Time: entries[0].Time, Data: EncodeBrief(&blank)})
}
