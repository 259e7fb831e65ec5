package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/timetext"
	"github.com/belfry-io/belfry/internal/explain"
)

// The end of a join's time window is normal if a required job was not due in it, or if another one ran
// once more. The rules in this file find the cases in which the join has lost a run, or can never run.

// maxScheduleSteps limits the search for a time window in which all required jobs fire.
const maxScheduleSteps = 400

// windowObstacle explains how the time window keeps a join from running.
func (x *Judge) windowObstacle(join *core.JobStatus) Obstacle {
	unknown := func(id string) bool { return x.Required[id] == nil || x.Required[id].Problem != "" }
	if join.RequiresWithin == 0 || hasStandardRun(join) || slices.ContainsFunc(join.Requires, unknown) {
		return Obstacle{}
	}

	window := timetext.Short(join.RequiresWithin)
	lastRun := x.lastRegularRun(x.withDetails(join))
	for _, id := range join.Requires {
		upstream := x.Required[id]
		missed := x.missedOutcomes(join, upstream, lastRun)
		if len(missed) == 0 {
			continue
		}
		remedy := manualRunAdvice(join)
		if times := latestRange(upstream, missed); !times.last.IsZero() {
			remedy = backfillAdvice(upstream, times)
		}
		return Obstacle{
			Kind:   ObstacleJoinWindow,
			Cause:  fmt.Sprintf("%s did not succeed for %s, and the %s time window has ended", id, explain.UTC(timeOf(upstream, &missed[0])), window),
			Remedy: remedy,
		}
	}
	if len(join.Join.Succeeded) > 0 && x.schedulesNeverMeet(join) {
		return Obstacle{
			Kind:   ObstacleJoinWindow,
			Cause:  "the schedules of " + explain.ListWords(join.Requires) + " do not fire within " + window + " of each other",
			Remedy: Advise("change one of the schedules, or raise requires_within of ", join.ID),
		}
	}
	return Obstacle{}
}

// hasStandardRun reports whether the job has a live run without custom values, which may repair a round.
func hasStandardRun(j *core.JobStatus) bool {
	return slices.ContainsFunc(j.Pending, func(r core.RunStatus) bool { return r.Work != jobtype.CustomWork })
}

// mayDeliver reports whether a required job has work in progress that may repair a round.
func mayDeliver(upstream *core.JobStatus) bool {
	return hasStandardRun(upstream) || len(upstream.Fills) > 0 || upstream.Downstream != nil
}

// missedOutcomes returns the failures and skips of a required job that have cost the join a run since
// lastRun, newest first. It returns none while that job has work in progress.
func (x *Judge) missedOutcomes(join, upstream *core.JobStatus, lastRun time.Time) (missed []core.Outcome) {
	if mayDeliver(upstream) {
		return nil
	}
	for i := range upstream.Recent {
		o := &upstream.Recent[i]
		fire := timeOf(upstream, o)
		skippedInAdvance := o.Kind == core.SkippedMisfire && fire.After(o.Ended)
		harmless := o.Kind == core.Succeeded || o.Work == jobtype.CustomWork || skippedInAdvance
		if harmless || !o.Ended.After(lastRun) || x.Now.Sub(fire) <= join.RequiresWithin {
			continue
		}
		// A round without any success is reported only after a rerun has cleared the job's own failure.
		// Before that, the job reports it. Jobs that were skipped together have lost nothing.
		rerunSince := explain.Bad(o.Kind) && !IsFailing(upstream)
		succeeded, allTriggered := x.successesAround(join, fire)
		if allTriggered && !slices.Contains(succeeded, upstream.ID) && (len(succeeded) > 0 || rerunSince) {
			missed = append(missed, *o)
		}
	}
	return missed
}

// lastRegularRun returns when a join last ran for a regular round. The repair of one round says nothing
// about the others, and neither does a run after an upstream run with custom values.
func (x *Judge) lastRegularRun(join *core.JobStatus) time.Time {
	last := join.LastSuccess
	for i := range join.Recent {
		switch o := &join.Recent[i]; {
		case o.Started.IsZero(), o.Work == jobtype.CustomWork:
		case x.isIrregularRound(join, o.Nominal):
			last = time.Time{}
		default:
			return o.Started
		}
	}
	if join.Counts.Fires == 0 { // the join may be newer than the failure
		last = join.Defined
		for _, success := range join.Join.Succeeded {
			last = explain.Earliest(last, success.Nominal.Add(-join.RequiresWithin))
		}
	}
	return last
}

// isIrregularRound reports whether a required job has a backfilled or customized success in the
// round of the given time.
func (x *Judge) isIrregularRound(join *core.JobStatus, round time.Time) bool {
	inRound := func(o core.Outcome) bool {
		irregular := o.Cause == core.CauseBackfill || o.Work == jobtype.CustomWork && o.Kind == core.Succeeded
		return irregular && round.Sub(o.Nominal).Abs() <= join.RequiresWithin
	}
	return slices.ContainsFunc(join.Requires, func(id string) bool { return slices.ContainsFunc(x.Required[id].Recent, inRound) })
}

// successesAround returns the required jobs that have a success for a time, if all were triggered around it.
func (x *Judge) successesAround(join *core.JobStatus, at time.Time) (succeeded []string, allTriggered bool) {
	near := func(t time.Time) bool { return t.Sub(at).Abs() <= join.RequiresWithin }
	for _, required := range join.Requires {
		var history []core.Outcome
		if job := x.Required[required]; job != nil {
			history = job.Recent
		}
		switch {
		case slices.ContainsFunc(join.Join.Succeeded, func(s jobtype.UpstreamSuccess) bool { return s.Job == required && near(s.Nominal) }),
			slices.ContainsFunc(history, func(o core.Outcome) bool { return near(cmp.Or(o.Nominal, o.Fire)) && succeededFor(&o, join, at) }):
			succeeded = append(succeeded, required)
		case !slices.ContainsFunc(history, func(o core.Outcome) bool { return near(cmp.Or(o.Nominal, o.Fire)) || near(o.Through) }):
			return nil, false
		}
	}
	return succeeded, true
}

// succeededFor reports whether an outcome of a required job is a success that the round of the given time
// can use. It cannot if the join had already run with that success.
func succeededFor(o *core.Outcome, join *core.JobStatus, round time.Time) bool {
	usedEarlier := func(run core.Outcome) bool {
		return !run.Started.IsZero() && run.Work != jobtype.CustomWork && !run.Fire.Before(o.Ended) && run.Fire.Before(round)
	}
	return o.Kind == core.Succeeded && o.Work != jobtype.CustomWork && !slices.ContainsFunc(join.Recent, usedEarlier)
}

// schedulesNeverMeet reports whether all required jobs have fixed fire times, and the search finds no
// time window that holds one of each.
func (x *Judge) schedulesNeverMeet(join *core.JobStatus) bool {
	from := x.Now
	for range maxScheduleSteps {
		var first, last time.Time
		for _, id := range join.Requires {
			next := explain.NextFire(&x.Required[id].Job, from.Add(-time.Millisecond))
			if next.IsZero() {
				return false
			}
			first, last = explain.Earliest(first, next), explain.Later(last, next)
		}
		if last.Sub(first) <= join.RequiresWithin {
			return false
		}
		from = last.Add(-join.RequiresWithin)
	}
	return true
}
