package core

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
)

// maxBehind limits how many overdue fire times of a cron schedule are counted for a JobStatus. It
// equals one week of a job that fires every minute.
const maxBehind = 10_080

// statusOf converts a decoded record to a JobStatus.
func statusOf(version uint64, sp *jobdef.Spec, st *step.State, now clock.Micros) JobStatus {
	js := JobStatus{Job: publicJob(&sp.Job), Version: version, Counts: countsOf(st.Counts, len(st.Runs))}
	js.Defined = clock.Micros(sp.Rev).Time() //nolint:gosec // revision numbers are timestamps; see nextRev
	if sp.Source != "" {
		js.Source = &Source{Name: sp.Source, Left: sp.RemovedAt.Time()}
	}
	if sp.Problem != nil {
		js.Problem = sp.Problem.Error()
	}
	switch st.Mode {
	case step.ModePaused:
		js.Paused = &Paused{Reason: st.PauseReason, Since: st.Since.Time(), Until: st.Until.Time()}
	case step.ModeEnabled:
		if !sp.Manual() {
			js.Next = st.Cursor.Time()
		}
		js.Finished = st.Cursor == 0 && sp.Problem == nil
		if len(st.Runs) > 0 && sp.Overlap != jobdef.OverlapAllow && st.Cursor != 0 {
			_, js.Behind = sp.CountDue(st.Cursor, now, maxBehind)
		}
	case step.ModeDeleted:
		js.Deleted = true
	}
	for i := range st.Runs {
		js.Pending = append(js.Pending, runStatus(sp, &st.Runs[i], now))
	}
	for _, o := range st.Rollouts {
		for _, k := range o.Offsets() {
			r := o.Run(k)
			rs := runStatus(sp, &r, now)
			rs.Session = o.Pods[k]
			js.Pending = append(js.Pending, rs)
			js.Counts.Fires++
			js.Counts.Pending++
		}
	}
	js.PodFailure, js.Progress = podFailureOf(sp, st), publicProgress(step.ProgressOf(sp, st, now))
	js.LastSuccess, js.AwaitsMigration = st.LastSuccess().Time(), st.Transit.Waits() || st.Transit.Holds(now)
	js.Fills, js.Downstream = backfillsOf(sp, st.Backfills), backlogOf(sp, st)
	for _, h := range slices.Backward(st.Audit) {
		js.Acts = append(js.Acts, Act{Time: h.At.Time(), By: h.Actor, Did: h.Action, Fire: h.Fire.Time()})
	}
	for i := range slices.Backward(st.Recent) {
		js.Recent = append(js.Recent, publicOutcome(step.SummaryOutcome(sp, &st.Recent[i])))
	}
	return js
}

func backfillsOf(sp *jobdef.Spec, ranges []step.BackfillRange) []Fill {
	var backfills []Fill
	for _, f := range ranges {
		backfills = append(backfills, Fill{Next: f.Next.Time(), To: f.To.Time(), Count: f.Spec(sp).CountFires(f.Next, f.To)})
	}
	return backfills
}

func runStatus(sp *jobdef.Spec, r *step.Run, now clock.Micros) RunStatus {
	rs := RunStatus{Cancel: r.Cancel, Attempts: convertAll(step.AttemptsOf(r, step.NoPod), publicAttempt), Run: Run{
		Trigger: Trigger{Job: sp.ID, Fire: r.Fire.Time()}, Nominal: r.Nominal.Time(), Attempt: r.Attempt, Token: r.Token,
		Cause: Cause(r.Cause), Handler: sp.HandlerName(), Queue: sp.QueueName(), Session: r.Owner(), Claimed: r.At.Time(),
		After: Trigger(r.Origin.Trigger()),
	}}
	due := r.DueAt(sp)
	switch {
	case r.Fresh():
		rs.State, rs.At = RunQueued, r.Due.Time()
	case r.Claim == "":
		rs.State, rs.At = RunWaiting, r.Due.Time()
	case now < due:
		rs.State, rs.At = RunClaimed, due.Time()
	default:
		rs.State = RunStarted
	}
	return rs
}

// backlogOf summarises the outbox for a JobStatus. It returns nil if the outbox is empty.
func backlogOf(sp *jobdef.Spec, st *step.State) *DownstreamBacklog {
	if !st.HasOutbox() {
		return nil
	}
	return &DownstreamBacklog{Runs: st.UndeliveredRuns(sp), Since: st.Chain.Outbox[0].ID.Time(), Blocking: st.OutboxFull(sp)}

}

func countsOf(c step.Counts, pending int) Counts {
	return Counts{
		Fires: c.Fires, Pending: uint64(pending), Succeeded: c.Succeeded, Failed: c.Failed, TimedOut: c.TimedOut, //nolint:gosec // a length is never negative
		Cancelled: c.Cancelled, Lost: c.Lost, SkippedMisfire: c.SkippedMisfire, SkippedOverlap: c.SkippedOverlap,
	}
}

func podFailureOf(sp *jobdef.Spec, st *step.State) *PodFailure {
	f := st.CurrentFailure(sp)
	if f == nil {
		return nil
	}
	latest := step.SummaryOutcome(sp, &step.RecentOutcome{Fire: f.Fire, Kind: f.Kind, Attempt: f.Attempt, Session: f.Session, End: f.End})
	latest.Error = f.Error
	return &PodFailure{Latest: publicOutcome(latest), Since: f.Since.Time(), Times: f.Triggers}
}
