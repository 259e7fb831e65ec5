package migrate

import (
	"context"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// Abandon makes the store work on its own, and returns the number of jobs that it took back.
func (host Host) Abandon(ctx context.Context) (jobs int, err error) {
	e, err := newEndpoint(ctx, host)
	if err != nil {
		return 0, err
	}
	move, err := e.readMove(ctx)
	switch {
	case err != nil:
		return 0, err
	case move.HasAllJobs():
		return 0, fmt.Errorf("migration %w: the backend is in normal operation", errs.ErrNotFound)
	}

	was := move.Describe()
	if move.Outgoing() {
		move, err = e.stopSending(ctx, move)
		if err != nil {
			return 0, err
		}
		ctxtime.Sleep(ctx, storeio.MoveSettle) // a running migration stops
	}

	e.fenceUntilEnded(move)
	err = e.editMove(ctx, move.ID, func(move *meta.Move) error {
		if !move.Active() {
			return errEnded
		}
		move.Abandoned = e.now()
		return nil
	})
	if err != nil {
		return 0, err
	}

	if move.Evacuating() {
		ctxtime.Sleep(ctx, storeio.MoveSettle) // a running evacuation stops
		jobs, err = e.takeEscrow(ctx, move)
		if err != nil {
			return jobs, err
		}
	}
	if move.TakesBack() {
		n, err := e.takeBack(ctx, move)
		jobs += n
		if err != nil {
			return jobs, err
		}
	}

	if err := host.audit(ctx, "abandoned", fmt.Sprintf("was %s; jobs taken back: %d", was, jobs)); err != nil {
		return jobs, err
	}
	return jobs, e.finish(ctx, move.ID, nil)
}

// stopSending turns an outgoing move into a restore from the store's own seals, and returns that move.
// It fails if the move has finished since it was read, because the user has not decided to give up
// that result.
func (e *endpoint) stopSending(ctx context.Context, read *meta.Move) (*meta.Move, error) {
	next := &meta.Move{ID: read.ID, Role: meta.RoleRestore, Peer: meta.AbandonedPeer, Origin: read.Origin, OldSeals: true}
	return next, e.editMove(ctx, read.ID, func(stored *meta.Move) error {
		switch {
		case stored.TakesBack(): // another abandonment is in progress
		case stored.Outgoing() && stored.Finished == read.Finished:
			*stored = *next
		default:
			return errEnded
		}
		return nil
	})
}

// takeBack removes the seals, and counts the jobs among them. It includes the seals of earlier
// moves, because their jobs have not come back either.
func (e *endpoint) takeBack(ctx context.Context, move *meta.Move) (jobs int, err error) {
	r := &receiver{endpoint: e, move: move}
	r.prepare = (&restorer{receiver: r}).prepare
	for page, err := range e.pages(ctx, storetype.ListQuery{Spec: true}) {
		if err != nil {
			return jobs, err
		}
		counted := map[int]bool{}
		err = e.updateRecords(ctx, page, func(i int, rec *storetype.Record) (*storetype.Op, error) {
			p := newParcel(rec)
			switch {
			case p.seal != nil && p.seal.Move != 0:
				if p.holdsJob() {
					counted[i] = true
				}
				return r.arrive(p, rec)
			case p.seal == nil && strings.HasPrefix(rec.Key, keyspace.JobPrefix):
				return storeio.Rewrite(rec, rec.State), nil // see windUp
			}
			return storeio.NoWrite()
		})
		jobs += len(counted)
		if err != nil {
			return jobs, err
		}
	}
	return jobs, nil
}
