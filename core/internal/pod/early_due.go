package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A record's time in the due index may be too early but never too late (R22). With exact times,
// each run updates the index twice: the claim sets the claim's expiry, and the completion sets the
// next fire time. If a short run is expected, the claim sets the next fire time directly, and the
// completion leaves the index unchanged.
//
// If the run is still active at that fire time, the pod that reads the record only changes its due
// time to the claim's expiry.

const (
	earlyDueMaxRun = 200 * clock.Millisecond // maximum duration of the previous run
	earlyDueMinGap = clock.Second            // minimum time to the next fire time, which is prefetched up to 0.6 s early
)

// earlyDue returns the job's next fire time if the change claims a run that will probably end well
// before then. It returns 0 if the index entry must be exact.
func (job *heldJob) earlyDue(state *step.State, effects *step.Effects) clock.Micros {
	claimsOnlyRun := len(effects.Start) == 1 && len(state.Runs) == 1
	scheduled := state.Mode == step.ModeEnabled && state.Cursor != 0
	if !claimsOnlyRun || !scheduled || effects.Due == 0 {
		return 0
	}
	if o := job.Spec.Overlap; o != jobtype.OverlapSkip && o != jobtype.OverlapQueue {
		return 0 // the other overlap policies are due at the next fire time anyway
	}

	next := job.Spec.DueAt(state.Cursor)
	if next >= effects.Due {
		return 0
	}
	start := max(job.Spec.DueAt(effects.Start[0].Fire), effects.Start[0].At)
	if next-start < earlyDueMinGap || len(state.Recent) == 0 {
		return 0
	}

	last := &state.Recent[len(state.Recent)-1]
	if last.Kind != jobtype.Succeeded || last.Duration() > earlyDueMaxRun {
		return 0
	}
	return next
}

// lastRunLong reports whether the job's last run took longer than earlyDueMaxRun.
func (job *heldJob) lastRunLong() bool {
	n := len(job.State.Recent)
	return n > 0 && job.State.Recent[n-1].Duration() > earlyDueMaxRun
}
