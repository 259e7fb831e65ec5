package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/timetext"
)

// The end of a join's time window is normal if a required job was not due in it, or if another one ran
// once more. The rules in this file find the cases in which the join has lost a run, or can never run.

// maxScheduleSteps limits the search for a time window in which all required jobs fire.
const maxScheduleSteps = 400

// windowObstacle explains how the time window keeps a join from running.
func (x *Judge) windowObstacle(join *core.JobStatus) Obstacle {
	unknown := func(id string) bool { return x.Required[id] == nil || x.Required[id].Problem != "" }
	if join.RequiresWithin == 0 || len(join.Pending) > 0 || slices.ContainsFunc(join.Requires, unknown) {
		return Obstacle{}
	}

	window := timetext.Short(join.RequiresWithin)
	for _, id := range join.Requires {
		upstream := x.Required[id]
		busy := len(upstream.Pending)+len(upstream.Fills) > 0 || upstream.Downstream != nil
		if fire := x.missedFire(join, upstream); !fire.IsZero() && !busy && x.Now.Sub(fire) > join.RequiresWithin {
			return Obstacle{
				Cause:  fmt.Sprintf("%s did not succeed for %s, and the %s time window has ended", id, explain.UTC(fire), window),
				Remedy: "run " + cmp.Or(backfillCommand(upstream, fire), "belfry job run "+explain.ShellQuote(join.ID)),
			}
		}
	}
	if len(join.Join.Succeeded) > 0 && x.schedulesNeverMeet(join) {
		return Obstacle{
			Cause:  "the schedules of " + explain.ListWords(join.Requires) + " do not fire within " + window + " of each other",
			Remedy: "change one of the schedules, or raise requires_within of " + join.ID,
		}
	}
	return Obstacle{}
}

// missedFire returns the latest fire time of a required job whose failure or skip has cost the join a
// run since it last ran. It returns the zero time if there is none.
func (x *Judge) missedFire(join, upstream *core.JobStatus) time.Time {
	lastRun := join.LastSuccess
	if join.Counts.Fires == 0 { // the join may be newer than the failure
		lastRun = join.Defined
		for _, success := range join.Join.Succeeded {
			lastRun = earlier(lastRun, success.Nominal.Add(-join.RequiresWithin))
		}
	}
	for i := range join.Recent {
		lastRun = explain.Later(lastRun, join.Recent[i].Started)
	}

	for i := range upstream.Recent {
		o := &upstream.Recent[i]
		fire := explain.Together(&upstream.Job, explain.Later(o.Fire, o.Through))
		skippedInAdvance := o.Kind == core.SkippedMisfire && fire.After(o.Ended)
		if o.Kind != core.Succeeded && !skippedInAdvance && o.Ended.After(lastRun) && x.lacksSuccessOf(join, upstream.ID, fire) {
			return fire
		}
	}
	return time.Time{}
}

// lacksSuccessOf reports whether all required jobs were triggered around a time, and the job id has no
// success for that time although another job has one.
func (x *Judge) lacksSuccessOf(join *core.JobStatus, id string, at time.Time) bool {
	near := func(t time.Time) bool { return t.Sub(at).Abs() <= join.RequiresWithin }
	var succeeded []string
	for _, required := range join.Requires {
		var history []core.Outcome
		if job := x.Required[required]; job != nil {
			history = job.Recent
		}
		switch {
		case slices.ContainsFunc(join.Join.Succeeded, func(s core.UpstreamSuccess) bool { return s.Job == required && near(s.Nominal) }),
			slices.ContainsFunc(history, func(o core.Outcome) bool { return o.Kind == core.Succeeded && near(cmp.Or(o.Nominal, o.Fire)) }):
			succeeded = append(succeeded, required)
		case !slices.ContainsFunc(history, func(o core.Outcome) bool { return near(o.Fire) || near(o.Through) }):
			return false
		}
	}
	return len(succeeded) > 0 && !slices.Contains(succeeded, id)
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
			first, last = earlier(first, next), explain.Later(last, next)
		}
		if last.Sub(first) <= join.RequiresWithin {
			return false
		}
		from = last.Add(-join.RequiresWithin)
	}
	return true
}
