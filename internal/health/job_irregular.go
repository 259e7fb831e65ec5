package health

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
)

// IrregularFailure returns the problem of the failed runs that were not the job's regular work, or nil. It
// describes the latest of them, and is never severe, because the job's schedule is not affected.
func IrregularFailure(j *core.JobStatus) *Problem {
	if len(j.IrregularFailures) == 0 {
		return nil
	}
	latest := &j.IrregularFailures[0]
	cause, subject := irregularCause(j, latest), "this failure"
	if count := countRuns(j.IrregularFailures); count > 1 {
		cause += "; " + plural(count-1, "earlier run") + " also failed"
		subject = "the " + plural(count, "failure")
	}
	return &Problem{
		Kind: JobRunFailed, Subject: j.ID, Severity: Notice, Since: latest.Ended, Cause: cause,
		Remedy: Advise("dismiss ", subject, " ", withCancelRun(j.ID, latest.Fire),
			", or ", fixError(errorOfRun(j.ID, latest.Fire), repeatAdvice(j, latest))),
	}
}

func irregularCause(j *core.JobStatus, o *core.Outcome) string {
	run := "a run with custom values"
	if o.Work == jobtype.PastWork {
		run = "the backfill of " + explain.UTC(o.Nominal)
	}
	cause := run + " " + explain.OutcomePhrase(o.Kind)
	if text := cmp.Or(explain.CauseOf(explain.InHistory(j, o)), explain.CauseOf(o)); text != "" && o.Kind != core.Lost {
		cause += ": " + text
	}
	return cause
}

func countRuns(outcomes []core.Outcome) (count int) {
	for i := range outcomes {
		count += max(outcomes[i].Count, 1)
	}
	return count
}

// repeatAdvice says how to repeat the latest failed run. It names no command for custom values, which may
// be private, and without which the command would run the job's regular work.
func repeatAdvice(j *core.JobStatus, latest *core.Outcome) Remedy {
	switch {
	case latest.Count > 1:
		return Advise("repeat the runs that you still need; they are too many to track, so dismiss the failures afterwards")
	case latest.Work == jobtype.CustomWork:
		return Advise("repeat the run with the same values")
	}
	backfills := slices.DeleteFunc(slices.Clone(j.IrregularFailures), func(o core.Outcome) bool { return o.Work != jobtype.PastWork })
	if times := latestRange(j, backfills); !times.last.IsZero() {
		return backfillAdvice(j, times)
	}
	return Advise("backfill that time again, in the upstream job if one has started the run")
}
