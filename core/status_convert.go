package core

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// maxBehind limits how many overdue fire times of a cron schedule are counted for a JobStatus. It
// equals one week of a job that fires every minute.
const maxBehind = 10_080

// statusOf converts a decoded record to a JobStatus.
func statusOf(version uint64, spec *jobdef.Spec, state *step.State, now clock.Micros) JobStatus {
	status := JobStatus{Job: publicJob(&spec.Job), Version: version, Counts: countsOf(state.Counts, len(state.Runs))}
	status.Defined = clock.Micros(spec.Rev).Time()
	if spec.Source != "" {
		name, origin := jobsource.Split(spec.Source)
		status.Source = &jobtype.Source{Name: name, Left: spec.RemovedAt.Time(), Origin: origin}
	}
	if spec.Problem != nil {
		status.Problem = spec.Problem.Error()
	}

	switch state.Mode {
	case step.ModePaused:
		status.Paused = &Paused{Reason: state.PauseReason, Since: state.Since.Time(), Until: state.Until.Time()}
	case step.ModeEnabled:
		status.Next = nextFireOf(spec, state)
		status.Ending = state.Finished(spec) && spec.Problem == nil
		if len(state.Runs) > 0 && spec.Overlap != OverlapAllow && state.Cursor != 0 {
			_, status.Behind = spec.CountDue(state.Cursor, now, maxBehind)
		}
	case step.ModeDeleted:
		status.Deleted = true
	}

	for i := range state.Runs {
		status.Pending = append(status.Pending, runStatus(spec, state, &state.Runs[i], now))
	}
	if state.QueuedInGroup(spec, now) {
		run := step.Run{Fire: state.Cursor, Attempt: 1, Cause: CauseSchedule, Due: state.Cursor}
		status.Pending = append(status.Pending, runStatus(spec, state, &run, now))
		status.Counts.Fires++
		status.Counts.Pending++
	}
	for _, o := range state.Rollouts {
		for _, k := range o.Offsets() {
			r := o.Run(k)
			rs := runStatus(spec, state, &r, now)
			rs.Session = o.Pods[k]
			status.Pending = append(status.Pending, rs)
			status.Counts.Fires++
			status.Counts.Pending++
		}
	}

	status.Checkpoint = state.Checkpoint.Payload()
	for i := range status.Pending {
		status.Pending[i].Checkpoint = status.Checkpoint
	}
	status.FailureStreak = failureStreakOf(spec, state)
	status.PodFailure = podFailureOf(spec, state, status.FailureStreak)
	status.IrregularFailures = irregularFailuresOf(spec, state)
	status.Progress = step.ProgressOf(spec, state, now)
	status.LastSuccess = state.LastSuccess().Time()
	status.SuccessTimer = state.SuccessTimer(spec).Time()
	status.AwaitsMigration = state.Transit.Waits() || state.Transit.Holds(now)
	status.Fills = step.BackfillsOf(spec, state)
	if status.Done() && status.Ending {
		status.Finished, status.Ending = true, false
	}
	status.Downstream = backlogOf(spec, state)
	status.Join = joinStatusOf(spec, state.Join)
	for _, h := range slices.Backward(state.Audit) {
		status.Acts = append(status.Acts, jobtype.Act{Time: h.At.Time(), By: h.Actor, Did: h.Action, Fire: h.Fire.Time()})
	}
	for i := range slices.Backward(state.Recent) {
		status.Recent = append(status.Recent, step.SummaryOutcome(spec, &state.Recent[i]))
	}
	return status
}

// nextFireOf returns the value of [JobStatus.Next].
func nextFireOf(spec *jobdef.Spec, state *step.State) time.Time {
	if state.Mode != step.ModeEnabled || spec.Manual() {
		return time.Time{}
	}
	return state.Cursor.Time()
}

func runStatus(spec *jobdef.Spec, state *step.State, r *step.Run, now clock.Micros) RunStatus {
	rs := RunStatus{
		Cancel: r.Cancel, Suspect: r.Suspect(), Attempts: step.AttemptsOf(r, step.NoPod),
		Job: spec.ID, Fire: r.Fire.Time(),
		Nominal: r.Nominal.Time(),
		Attempt: r.Attempt,
		Token:   r.Token,
		Cause:   r.Cause,
		Handler: spec.HandlerName(),
		Queue:   spec.QueueName(),
		Session: r.Owner(),
		Claimed: r.At.Time(),
		After:   r.Origin.Trigger(),
		Params:  r.Params,
	}
	rs.Work = state.WorkOf(spec, r)
	due := r.DueAt(spec)
	switch {
	case r.Fresh():
		rs.State = RunQueued
		rs.At = r.Due.Time()
	case r.Claim == "":
		rs.State = RunWaiting
		rs.At = r.Due.Time()
	case now < due:
		rs.State = RunClaimed
		rs.At = due.Time()
	default:
		rs.State = RunStarted
	}
	return rs
}

// backlogOf summarises the outbox for a JobStatus. It returns nil if the outbox is empty.
func backlogOf(spec *jobdef.Spec, state *step.State) *jobtype.DownstreamBacklog {
	if !state.HasOutbox() {
		return nil
	}
	return &jobtype.DownstreamBacklog{
		Runs:     state.UndeliveredRuns(spec),
		Since:    state.Chain.Outbox[0].ID.Time(),
		Blocking: state.OutboxFull(spec),
	}
}

func countsOf(c step.Counts, pending int) Counts {
	return Counts{
		Fires:          c.Fires,
		Pending:        uint64(pending),
		Succeeded:      c.Succeeded,
		Failed:         c.Failed,
		TimedOut:       c.TimedOut,
		Cancelled:      c.Cancelled,
		Lost:           c.Lost,
		SkippedMisfire: c.SkippedMisfire,
		SkippedOverlap: c.SkippedOverlap,
	}
}

func failureStreakOf(spec *jobdef.Spec, state *step.State) *jobtype.FailureStreak {
	streak := state.FailureStreak(spec)
	if streak.Count == 0 {
		return nil
	}
	return &jobtype.FailureStreak{Times: int(streak.Count), Since: streak.Since.Time(), AtLeast: streak.AtLeast}
}

func podFailureOf(spec *jobdef.Spec, state *step.State, streak *jobtype.FailureStreak) *jobtype.PodFailure {
	f := state.CurrentFailure(spec)
	if f == nil {
		return nil
	}
	failure := &jobtype.PodFailure{Latest: latestRunOf(spec, &f.LatestFailure), Since: f.Since.Time(), Times: f.Triggers}
	if streak != nil && streak.Times > failure.Times { // an edit has shortened the history during the streak
		failure.Times = streak.Times
		failure.Since = cmp.Or(streak.Since, failure.Since)
	}
	return failure
}

func irregularFailuresOf(spec *jobdef.Spec, state *step.State) (failures []Outcome) {
	f := state.CurrentIrregularFailure()
	if f == nil {
		return nil
	}
	for _, request := range slices.Backward(f.Requests) {
		details := &step.LatestFailure{Fire: request.Fire, Kind: request.Kind, End: request.End}
		if request.Fire == f.Fire {
			details = &f.LatestFailure
		}
		o := latestRunOf(spec, details)
		o.Work = request.Work()
		o.Count = request.Merged + 1
		o.Cause = CauseManual
		if o.Work == jobtype.PastWork {
			o.Cause = CauseBackfill
			o.Nominal = request.For.Time()
		}
		failures = append(failures, o)
	}
	return failures
}

func latestRunOf(spec *jobdef.Spec, f *step.LatestFailure) Outcome {
	latest := step.SummaryOutcome(spec, &step.RecentOutcome{Fire: f.Fire, Kind: f.Kind, Attempt: f.Attempt, Session: f.Session, End: f.End})
	latest.Error = f.Error
	return latest
}
