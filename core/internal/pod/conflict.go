package pod

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// handleConflict processes a version conflict. current is the record as currently stored. If the
// change was sent more than once, current may already include the change.
func (pod *Pod) handleConflict(job *heldJob, pending *change, current *storetype.Record, now clock.Reading) {
	if current.Version == 0 {
		pod.handleDeleted(job, now)
		return
	}
	if seal, original := meta.Unseal(current); seal != nil {
		pod.handleSealed(job, &original, pending, now)
		return
	}
	state, err := step.DecodeState(current.State)
	if err != nil {
		pod.finder.ReportUnreadable(current.Key, err)
		pod.handleDeleted(job, now)
		return
	}

	job.SetRecord(current, &state)
	if !job.lost && job.Spec.Group != "" {
		// Two pods that request a group slot for one job would block each other.
		job.lost = pod.holder.heldElsewhere(job.Job, now.Store)
	}

	if pending != nil {
		pod.resolveClaims(job, pending, now)
	}
	// Renewals are recomputed.
	job.events = slices.DeleteFunc(job.events, func(event step.Event) bool { return event.Type == step.EventClaimRenewed })
	pod.reconcileRuns(job, now)
	pod.requeue(job, now)
}

// resolveClaims determines after a conflict whether the change was applied. If so, it starts the
// claimed runs. Otherwise it reports that another pod claimed them first.
func (pod *Pod) resolveClaims(job *heldJob, pending *change, now clock.Reading) {
	applied := pending.tries > 1 && job.completionsApplied(pending)
	for i := range pending.effects.Start {
		for k := range job.State.Runs {
			if job.State.Runs[k].Claim == pending.effects.Start[i].Claim {
				applied = true
				pod.start(job, job.State.Runs[k], pending.session, now)
			}
		}
	}
	switch {
	case applied:
		if pending.effects.Outbox != nil { // another pod may have ended the runs, so only the stored outbox counts
			pending.effects.Outbox = job.State.Chain
		}
		pod.consumeEvents(job, pending, now)
		pod.reportChange(job, &pending.effects, now)
	case len(pending.effects.Start) > 0:
		job.lost = true
		pod.refreshOverdue(now)
		pod.host.Emit(jobtype.Event{
			Kind:    jobtype.EventConflict,
			Time:    now.Store.Time(),
			Trigger: jobtype.Trigger{Job: job.Spec.ID, Fire: pending.effects.Start[0].Fire.Time()},
		})
	}
}

// completionsApplied reports whether the change completes at least one run and the record contains
// none of those runs. For a resent change, this shows that an earlier send was applied.
func (job *heldJob) completionsApplied(pending *change) bool {
	completions := 0
	for i := range pending.events {
		if event := &job.events[i]; event.Type == step.EventFinished {
			if job.State.ByClaim(event.Claim) != nil {
				return false
			}
			if event.Run != nil && job.wasRecovered(event.Run, pending) {
				return false
			}
			completions++
		}
	}
	return completions > 0
}

// wasRecovered reports whether the record shows that another pod recovered the run's attempt, so
// that the pending change cannot have completed it. The attempt is then recorded as lost, or it was
// followed by another attempt although the change would have ended the run.
func (job *heldJob) wasRecovered(run *step.Run, pending *change) bool {
	if job.State.PresumedLost(run) >= 0 {
		return true
	}

	sameTrigger := func(other step.Run) bool { return other.Fire == run.Fire }
	changeEndsRun := !slices.ContainsFunc(pending.state.Runs, sameTrigger)
	if changeEndsRun {
		laterAttempt := func(o step.RecentOutcome) bool { return o.Fire == run.Fire && o.Attempt > run.Attempt }
		return slices.ContainsFunc(job.State.Runs, sameTrigger) || slices.ContainsFunc(job.State.Recent, laterAttempt)
	}
	lost := func(a step.PastAttempt) bool { return a.Attempt == run.Attempt && a.Kind == jobtype.Lost }
	followsLostAttempt := func(next step.Run) bool { return sameTrigger(next) && slices.ContainsFunc(next.PastAttempts, lost) }
	return slices.ContainsFunc(job.State.Runs, followsLostAttempt)
}

// handleDeleted drops a job whose record is missing from the store. It cancels the job's runs,
// because their outcomes cannot be stored.
func (pod *Pod) handleDeleted(job *heldJob, now clock.Reading) {
	for _, held := range job.runs {
		pod.host.Emit(jobtype.Event{
			Kind:    jobtype.EventStore,
			Time:    now.Store.Time(),
			Trigger: jobtype.Trigger{Job: job.Spec.ID, Fire: held.Run.Fire.Time()},
			Err:     errors.New("a job is running, but its record is missing from the store; check whether the store was emptied or rolled back"),
		})
		pod.dropRun(held, errs.ErrSessionLost, now)
	}
	pod.endTurn(job, missing(job.Rec.Key))
	job.runs = nil
	job.events = nil
	pod.forget(job)
}

var errTakenOver = fmt.Errorf("the run was taken over by another pod: %w", errs.ErrSessionLost)

// reconcileRuns compares the pod's runs of a job with the job's record. It stops runs that were
// cancelled or taken over by another pod. A run that was recorded as lost while this pod was
// partitioned continues, because no other pod was given that run.
func (pod *Pod) reconcileRuns(job *heldJob, now clock.Reading) {
	kept := job.runs[:0]
	for _, held := range job.runs {
		stored := job.State.ByClaim(held.Run.Claim)
		if stored == nil && held.outlivesClaim() && job.recordedAsLost(held) {
			if !held.lost {
				held.lost = true
				job.lost = true // leave the entry to the pod that holds it
				pod.releaseSlot(job)
				if held.turn != nil {
					pod.feed.Settle(held.turn, new(job.Observation(now.Store)))
				}
			}
			kept = append(kept, held)
			continue
		}
		if stored == nil {
			pod.dropRun(held, errTakenOver, now)
			continue
		}

		held.renewedUntil = stored.Due
		held.owner = stored.Owner()
		held.unaccepted = step.IsUnaccepted(stored.Claim)
		if stored.Cancel != "" {
			pod.runner.Stop(&held.Call, errs.ErrCancelled, now)
		}
		kept = append(kept, held)
	}
	clear(job.runs[len(kept):])
	job.runs = kept
	pod.startAssignedRuns(job, now)
}

// recordedAsLost reports whether the job's record shows the run as lost, or did so earlier.
func (job *heldJob) recordedAsLost(held *heldRun) bool {
	return held.lost || job.State.PresumedLost(&held.Run) >= 0
}

// reread reads the job's record to find out whether its pending change was applied. It is used when
// the change must not be resent.
func (pod *Pod) reread(job *heldJob) {
	pod.plan.Remove(&job.entry)
	job.inFlight = true // blocks other changes to the job until the read returns
	pod.loop.Go(func(ctx context.Context) {
		get := storeio.UntilAnswered(pod.client.Store.Get, 2*time.Second, 200*time.Millisecond)
		if recs, err := get(ctx, storetype.GetQuery{Keys: []string{job.Rec.Key}}); err == nil {
			pod.loop.Post(func(now clock.Reading) {
				job.inFlight = false
				pending := pod.dropChange(job)
				if pending != nil && pending.session != pod.session.id {
					job.returnClaims(pending, &recs[0])
				}
				pod.handleConflict(job, pending, &recs[0], now)
			})
		}
	})
}

// returnClaims gives up the runs that the pending change may have claimed under a session that has
// ended. They have not started, so they must not be recovered as lost. If the current record is
// unchanged, the change may still be on its way to the store, and only another write rules that out
// (R1).
func (job *heldJob) returnClaims(pending *change, current *storetype.Record) {
	for i := range pending.effects.Start {
		job.events = append(job.events, returnedEvent(pending.effects.Start[i].Claim))
	}
	if len(pending.effects.Start) > 0 && current.Version == job.Rec.Version {
		job.events = append(job.events, step.Event{Type: step.EventFence})
	}
	pending.effects.Start = nil
}

// handleSealed gives up a job that has moved to another store. original is the record as it was
// sealed, and pending is the change that the store has rejected. The job keeps its old version
// number, so that no later write can replace the seal.
//
// A job with a live claim is not sealed, so the pod has runs of the job only if it was presumed
// dead. The pod keeps the job while a run survives the disconnect, so that a drain can still cancel
// that run.
func (pod *Pod) handleSealed(job *heldJob, original *storetype.Record, pending *change, now clock.Reading) {
	if state, err := step.DecodeState(original.State); err == nil && pending != nil && pending.tries > 1 {
		job.State = state
		if job.completionsApplied(pending) {
			pending.effects.Outbox = nil // the other store delivers the outbox
			pod.reportChange(job, &pending.effects, now)
			job.events = job.events[pending.events:]
		}
	}

	job.runs = slices.DeleteFunc(job.runs, func(held *heldRun) bool {
		held.lost = held.outlivesClaim()
		if held.lost {
			return false
		}
		if job.hasEvent(step.EventFinished, held.Run.Claim) {
			pod.host.Emit(held.Event(jobtype.EventRefused, now.Store))
		}
		pod.dropRun(held, errs.ErrSessionLost, now)
		return true
	})

	pod.endTurn(job, missing(job.Rec.Key))
	job.events = nil
	job.lost = true
	pod.releaseSlot(job)
	pod.release(job, 1, now) // a worker would not help
}
