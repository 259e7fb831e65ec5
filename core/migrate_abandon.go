package core

import (
	"context"
	"fmt"
	"strings"
)

// abandonMove makes the store work on its own, and returns the number of jobs that it took back.
func abandonMove(ctx context.Context, host transferHost) (jobs int, err error) {
	e, err := newEndpoint(ctx, host)
	if err != nil {
		return 0, err
	}
	mv, err := e.readMove(ctx)
	switch {
	case err != nil:
		return 0, err
	case mv.hasAllJobs():
		return 0, fmt.Errorf("migration %w: the backend is in normal operation", ErrNotFound)
	}
	was := mv.describe()
	if mv.outgoing() {
		mv = &move{ID: mv.ID, Role: MigrationRestore, Peer: abandonedPeer, Origin: mv.Origin, OldSeals: true}
		if err := e.editMove(ctx, mv.ID, func(stored *move) error { *stored = *mv; return nil }); err != nil {
			return 0, err
		}
		sleep(ctx, moveSettle) // a running migration stops
	}
	if err := e.editMove(ctx, mv.ID, func(mv *move) error { mv.Abandoned = e.now(); return nil }); err != nil {
		return 0, err
	}
	if mv.evacuating() {
		sleep(ctx, moveSettle) // a running evacuation stops
		if jobs, err = e.takeEscrow(ctx, mv); err != nil {
			return jobs, err
		}
	}
	if mv.takesBack() {
		n, err := e.takeBack(ctx, mv)
		jobs += n
		if err != nil {
			return jobs, err
		}
	}
	if err := host.Audit(ctx, "abandoned", fmt.Sprintf("was %s; jobs taken back: %d", was, jobs)); err != nil {
		return jobs, err
	}
	return jobs, e.finish(ctx, mv.ID, nil)
}

// takeBack removes the seals, and counts the jobs among them. It includes the seals of earlier moves,
// because their jobs have not come back either.
func (e *endpoint) takeBack(ctx context.Context, mv *move) (jobs int, err error) {
	r := &receiver{endpoint: e, move: mv}
	r.prepare = (&restorer{receiver: r}).prepare
	for page, err := range e.pages(ctx, ListQuery{Spec: true}) {
		if err != nil {
			return jobs, err
		}
		counted := map[int]bool{}
		err = e.updateRecords(ctx, page, func(i int, rec *Record) (*Op, error) {
			p := newParcel(rec)
			switch {
			case p.seal != nil && p.seal.Move != 0:
				if p.isJob() && !p.deleted() {
					counted[i] = true
				}
				return r.arrive(p, rec)
			case p.seal == nil && strings.HasPrefix(rec.Key, jobPrefix):
				return rewrite(rec, rec.State), nil // see windUp
			}
			return noWrite()
		})
		if jobs += len(counted); err != nil {
			return jobs, err
		}
	}
	return jobs, nil
}
