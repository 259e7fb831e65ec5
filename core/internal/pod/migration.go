package pod

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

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
			pod.host.Emit(held.Event(report.EventRefused, now.Store))
		}
		pod.dropRun(held, errs.ErrSessionLost, now)
		return true
	})

	pod.endTurn(job, missing(job.Rec.Key))
	job.events = nil
	job.lost = true
	pod.releaseSlot(job)
	pod.release(job, ampleBudget, now)
}
