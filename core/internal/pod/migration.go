package pod

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// logMove logs a change of the store's role.
func (pod *Pod) logMove(ctx context.Context, old, move *meta.Move) {
	if move == nil {
		return
	}
	if old.IDOrZero() == move.ID && old.Active() == move.Active() {
		return
	}

	log := cmp.Or(pod.opts.Logger, slog.Default()).With(slog.String("pod", pod.opts.Name))
	peer := slog.String("peer", move.Peer)
	switch {
	case move.Gone():
		log.WarnContext(ctx, "all jobs have moved to another backend; this pod can be stopped", peer)
	case move.Outgoing():
		log.InfoContext(ctx, "the jobs are moving to another backend", peer)
	case move.Role == meta.RoleStandby:
		log.InfoContext(ctx, "the backend is on standby; its jobs wait for belfry migrate or belfry restore")
	case move.Active():
		log.InfoContext(ctx, "jobs are arriving from another backend or a backup", peer)
	case old.Active():
		log.InfoContext(ctx, "all jobs have arrived", peer)
	}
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
		job.state = state
		if job.completionsApplied(pending) {
			pending.effects.Outbox = nil // the other store delivers the outbox
			pod.report(job, &pending.effects, now)
			job.events = job.events[pending.events:]
		}
	}

	job.runs = slices.DeleteFunc(job.runs, func(held *heldRun) bool {
		held.lost = held.outlivesClaim()
		if held.lost {
			return false
		}
		if job.hasEvent(step.EventFinished, held.run.Claim) {
			pod.host.Emit(pod.runEvent(EventRefused, held, now.Store))
		}
		pod.stop(held, errs.ErrSessionLost, now)
		pod.dropRun(held, now)
		return true
	})

	if job.turn != nil {
		pod.dropTurn(pod.detachTurn(job))
	}
	job.events = nil
	job.lost = true
	pod.releaseSlot(job)
	pod.release(job, now)
}
