package notify

import (
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// postponesRecovery reports whether it is too early to tell that a reported problem of the job has
// ended. A pause, a hold, a migration or a blocked store hides problems, and the upstream job of a join
// can fail again.
func (x *snapshot) postponesRecovery(j *core.JobStatus, c *alertState) bool {
	if j.Paused != nil {
		return !c.succeededSinceReports(j)
	}
	stopped := x.OnHold(&j.Job) || j.AwaitsMigration || x.Store.BlocksPods()
	if c.runsStillFail(j) || c.stillSilent(j) || x.stillWaits(j, c) || stopped && (c.reported(Overdue) || c.reported(Unserved)) {
		return true
	}
	if !c.reported(Blocked) {
		return false
	}
	wait := x.Join(j)
	return wait != nil && (wait.Unsettled || x.Migrating || x.OnHold(&j.Job))
}

// stillWaits reports whether an overdue job has only skipped fire times, and waits or would wait again.
func (x *snapshot) stillWaits(j *core.JobStatus, c *alertState) bool {
	reported := c.Reported[Overdue]
	ran := func(o core.Outcome) bool { return o.Started.After(reported) }
	claimed := func(r core.RunStatus) bool { return r.State != core.RunQueued }
	hasRun := j.LastSuccess.After(reported) || slices.ContainsFunc(j.Recent, ran) || slices.ContainsFunc(j.Pending, claimed)
	if reported.IsZero() || j.Next.IsZero() || hasRun {
		return false
	}
	unclaimed := len(j.Recent) > 0 && j.Due(j.Next).Before(x.Now)
	return unclaimed || health.FindObstacle(x.Obstacles(&health.Waiting{Job: j}), health.ObstacleNoWorker).Exists()
}

// stillSilent reports whether the timer of a silent job was restarted by the end of a pause, and not by
// a success.
func (c *alertState) stillSilent(j *core.JobStatus) bool {
	reported := explain.Later(c.Reported[Silent], c.Reported[Silent+consequenceMark])
	recordsSuccesses := j.Keep >= 0 || !j.LastSuccess.IsZero() // a frequent job without a history has only its timer
	return !reported.IsZero() && recordsSuccesses && j.SuccessTimer.After(reported) && !succeededSince(j, reported)
}

// runsStillFail reports whether a reported run still hangs or is retried, or was given up without a later
// success. A pause or a cancellation restarts the count of the fire times that such a run blocks.
func (c *alertState) runsStillFail(j *core.JobStatus) bool {
	hangs := func(r core.RunStatus) bool { return r.State != core.RunQueued && r.Fire.Before(c.Reported[Stuck]) }
	retried := func(r core.RunStatus) bool { return explain.RetriedAttempt(&r) != nil }
	givenUp := func(o core.Outcome) bool { return o.Kind == core.Cancelled && o.Ended.After(c.LastFailure) }
	failing := c.reported(Failing) && !succeededSince(j, c.LastFailure)
	return failing && (slices.ContainsFunc(j.Pending, retried) || slices.ContainsFunc(j.Recent, givenUp)) || slices.ContainsFunc(j.Pending, hangs)
}
