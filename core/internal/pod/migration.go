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
func (g *Pod) logMove(ctx context.Context, old, mv *meta.Move) {
	if mv == nil || old.IDOrZero() == mv.ID && old.Active() == mv.Active() {
		return
	}
	log := cmp.Or(g.opts.Logger, slog.Default()).With(slog.String("pod", g.opts.Name))
	peer := slog.String("peer", mv.Peer)
	switch {
	case mv.Gone():
		log.WarnContext(ctx, "all jobs have moved to another backend; this pod can be stopped", peer)
	case mv.Outgoing():
		log.InfoContext(ctx, "the jobs are moving to another backend", peer)
	case mv.Role == meta.RoleStandby:
		log.InfoContext(ctx, "the backend is on standby; its jobs wait for belfry migrate or belfry restore")
	case mv.Active():
		log.InfoContext(ctx, "jobs are arriving from another backend or a backup", peer)
	case old.Active():
		log.InfoContext(ctx, "all jobs have arrived", peer)
	}
}

// handleSealed gives up a job that has moved to another store. original is the record as it was sealed,
// and c is the change that the store has rejected. The job keeps its old version number, so that no
// later write can replace the seal.
//
// A job with a live claim is not sealed, so the pod has runs of the job only if it was presumed dead.
// The pod keeps the job while a run survives the disconnect, so that a drain can still cancel that run.
func (g *Pod) handleSealed(j *heldJob, original *storetype.Record, c *change, now clock.Reading) {
	if st, err := step.DecodeState(original.State); err == nil && c != nil && c.tries > 1 {
		if j.st = st; j.completionsApplied(c) {
			c.ef.Outbox = nil // the other store delivers the outbox
			g.report(j, &c.ef, now)
			j.events = j.events[c.events:]
		}
	}
	j.runs = slices.DeleteFunc(j.runs, func(h *heldRun) bool {
		if h.lost = h.survivesDisconnect() && h.begun() && !h.finished(); h.lost {
			return false
		}
		if slices.ContainsFunc(j.events, func(e step.Event) bool { return e.Type == step.EventFinished && e.Claim == h.run.Claim }) {
			g.host.Emit(g.runEvent(EventRefused, h, now.Store))
		}
		g.stop(h, errs.ErrSessionLost, now)
		delete(g.runs.byClaim, h.run.Claim)
		return true
	})
	j.events, j.lost = nil, true
	g.release(j, now)
}
