package health

import (
	"cmp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// IrregularFailure returns the problem of a failed run that was not the job's regular work, or nil. It is
// never severe, because the job's schedule is not affected.
func IrregularFailure(j *core.JobStatus) *Problem {
	o := j.IrregularFailure
	if o == nil {
		return nil
	}
	run, repeat := "a run with custom values", Advise(runJob(j.ID), " with the intended parameter values")
	if o.Work == core.PastWork {
		run, repeat = "the backfill of "+explain.UTC(o.Nominal), manualRunAdvice(j)
		if times := latestRange(j, []core.Outcome{*o}); !times.last.IsZero() {
			repeat = backfillAdvice(j, times)
		}
	}
	cause := run + " " + explain.OutcomePhrase(o.Kind)
	if text := cmp.Or(explain.CauseOf(explain.InHistory(j, o)), explain.CauseOf(o)); text != "" && o.Kind != core.Lost {
		cause += ": " + text
	}
	dismiss := command("job cancel", j.ID, "--run", explain.Instant(o.Fire))
	return &Problem{
		Kind: JobRunFailed, Subject: j.ID, Severity: Notice, Since: o.Ended, Cause: cause,
		Remedy: Advise("dismiss this with ", dismiss, ", or correct ", errorOfRun(j.ID, o.Fire), ", and then ", repeat),
	}
}
