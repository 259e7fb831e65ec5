package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
)

// fixError returns the remedy for a failed job or task. The argument then must begin with a verb.
func fixError(theError, then Remedy) Remedy {
	return Advise("correct ", theError, ", and then ", then)
}

// errorOfRegularWork refers to the error of the job's latest failed regular run. It names that run's time if
// the latest run did other work, because "belfry why" explains the latest run by default.
func errorOfRegularWork(j *core.JobStatus) Remedy {
	if last := explain.LastFailure(j); last != nil && len(j.Recent) > 0 && j.Recent[0].Work != jobtype.RegularWork {
		return errorOfRun(j.ID, last.Fire)
	}
	return errorOf(j.ID)
}

// rerunAdvice says how to make up for the failures of a job. A manual run counts for the present, so
// only a backfill is sure to fall into the time window of a join downstream.
func rerunAdvice(j *core.JobStatus) Remedy {
	if len(j.OnSuccess)+len(j.OnEnd) == 0 {
		return manualRunAdvice(j)
	}
	var failed []core.Outcome
	for o := range explain.RegularOutcomes(j) {
		if o.Kind == core.Succeeded {
			break
		}
		if explain.Bad(o.Kind) {
			failed = append(failed, *o)
		}
	}
	if times := latestRange(j, failed); !times.last.IsZero() {
		return backfillAdvice(j, times)
	}
	return manualRunAdvice(j)
}

func manualRunAdvice(j *core.JobStatus) Remedy {
	run := runJob(j.ID)
	switch {
	case slices.ContainsFunc(j.Pending, func(r core.RunStatus) bool { return r.Cause == core.CauseManual && r.Work == jobtype.RegularWork }):
		return Advise("wait for the run that is already in progress")
	case len(j.Params) > 0 && (j.Schedule != core.Manual() || j.Join != nil):
		return Advise(run, " without changing its parameters")
	case len(j.Params) > 0:
		return Advise(run, " with the intended parameter values, which are the defaults if an upstream job starts it")
	case j.Schedule == core.Manual():
		return Advise("backfill any scheduled jobs upstream if you need the original time; for the present time, ", run)
	}
	return run
}

// A fireRange holds consecutive fire times of a schedule, including both ends.
type fireRange struct{ first, last time.Time }

// latestRange returns the latest consecutive fire times among outcomes, or the zero value. It ignores the
// outcomes that a backfill cannot repeat.
func latestRange(j *core.JobStatus, outcomes []core.Outcome) (found fireRange) {
	if _, oneOff := explain.OneOff(j.Schedule); oneOff {
		return found
	}
	var fires []time.Time
	for i := range outcomes {
		if fire := timeOf(j, &outcomes[i]); explain.FiresAt(j.Schedule.For(j.ID), fire) {
			fires = append(fires, fire)
		}
	}
	slices.SortFunc(fires, time.Time.Compare)
	for _, fire := range slices.CompactFunc(fires, time.Time.Equal) {
		if found.last.IsZero() || !explain.NextFire(&j.Job, found.last).Equal(fire) {
			found.first = fire
		}
		found.last = fire
	}
	return found
}

// timeOf returns the latest time for which an outcome stands.
func timeOf(j *core.JobStatus, o *core.Outcome) time.Time {
	return cmp.Or(explain.BackfilledTime(o.Cause, o.Nominal), explain.Together(&j.Job, explain.Later(o.Fire, o.Through)))
}

// backfillAdvice names no command while a backfill of those times is in progress, because a second
// one would run them, and the jobs downstream, again.
func backfillAdvice(j *core.JobStatus, times fireRange) Remedy {
	queued := func(f jobtype.Fill) bool { return !f.Next.After(times.last) && f.To.After(times.first) }
	live := func(r core.RunStatus) bool {
		return r.Cause == core.CauseBackfill && !r.Nominal.Before(times.first) && !r.Nominal.After(times.last)
	}
	if slices.ContainsFunc(j.Fills, queued) || slices.ContainsFunc(j.Pending, live) {
		return Advise("wait for the backfill that is already in progress")
	}
	return backfillJob(j.ID, times)
}
