package why

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// findBackfill looks for a backfill run that covers the requested fire time. A backfill run has its
// own fire time, but users ask about the original one. If the original fire time has no run or
// outcome, the backfill run is explained instead.
func (f *Facts) findBackfill() {
	if f.fire.IsZero() || f.manual() {
		return
	}
	run, outcome := f.backfillRun()
	switch {
	case run == nil && outcome == nil:
	case f.run == nil && f.outcome == nil:
		f.run, f.outcome = run, outcome
		if run != nil {
			f.fire = run.Fire
		} else {
			f.fire = outcome.Fire
		}
	case run != nil:
		f.backfill = fmt.Sprintf("%s, %s", explain.Instant(run.Fire), run.State)
	default:
		f.backfill = fmt.Sprintf("%s, %s", explain.Instant(outcome.Fire), outcome.Kind)
	}
}

// backfillRun returns the latest backfill run for the fire time, either as a live run or as an
// outcome.
func (f *Facts) backfillRun() (*core.RunStatus, *core.Outcome) {
	for i := range f.job.Pending {
		if r := &f.job.Pending[i]; explain.BackfilledTime(r.Cause, r.Nominal).Equal(f.fire) {
			return r, nil
		}
	}
	for i := range f.job.Recent {
		if o := &f.job.Recent[i]; explain.BackfilledTime(o.Cause, o.Nominal).Equal(f.fire) {
			return nil, o
		}
	}
	return nil, f.archivedBackfill
}

// origin describes what created a run that did not come from the job's schedule.
func (f *Facts) origin() string {
	var cause core.Cause
	var nominal time.Time
	if f.run != nil {
		cause, nominal = f.run.Cause, f.run.Nominal
	} else {
		cause, nominal = f.outcome.Cause, f.outcome.Nominal
	}
	switch cause {
	case core.CauseBackfill:
		return "not scheduled: created by a backfill for " + explain.Instant(nominal)
	case core.CauseManual:
		if after := f.upstreamRun(); after.Job != "" {
			return "not scheduled: triggered after " + after.String()
		}
		return "not scheduled: requested manually at " + explain.Instant(nominal)
	case core.CauseSchedule, core.CauseMisfire:
	}
	return "not scheduled: requested manually (run now or backfill)" // a compact outcome does not record the cause
}

// upstreamRun returns the upstream run that triggered this run, or the zero value if there is none.
func (f *Facts) upstreamRun() core.Trigger {
	if f.run != nil {
		return f.run.After
	}
	return explain.ReasonOf(f.outcome).Upstream
}
