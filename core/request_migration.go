package core

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

var errNotArrived = fmt.Errorf("%w, so the job cannot be used in this backend yet; try again later, or check the progress with belfry doctor", ErrMigrating)

// checkMove returns an error if a migration forbids the request. req.read must have been called.
func (req *request) checkMove(move *meta.Move) error {
	absent := req.rec.Version == 0 || req.seal != nil
	isPut := req.makeEvent == nil && req.events[0].Type == step.EventPut
	// The arriving task would overwrite a debounced one, so that request needs the record.
	creates := req.creates || isPut && !req.events[0].Debounces()
	switch {
	case absent && move.Outgoing(), req.seal != nil && req.seal.Move > move.IDOrZero():
		return move.MigratedError()
	case req.seal != nil && !move.Obsolete(req.seal):
		return errNotArrived
	case creates:
		return nil
	case absent && move.Incoming(), req.state.Transit.Waits():
		return errNotArrived
	}
	return nil
}

// checkEvacuation returns an error if the request must not create its job a second time. A move back
// from a full store deletes the records that it moves, so the job could then exist in both stores. A
// waiting job is safe, because the migration merges it with its counterpart.
func (s *Scheduler) checkEvacuation(ctx context.Context, req *request) error {
	if req.next.Transit.Waits() {
		return nil
	}
	move, err := s.client.CurrentMove(ctx)
	if err == nil && move.MayBeEvacuated() {
		return fmt.Errorf("%w during a migration", storeio.ErrNoResend)
	}
	return err
}

// missingJob returns the error for a job that has no record or only a seal.
func (s *Scheduler) missingJob(ctx context.Context, rec *Record) error {
	move, err := s.client.CurrentMove(ctx)
	if err != nil {
		return err
	}
	seal, _ := meta.Unseal(rec)
	switch {
	case move.Gone():
		return move.MigratedError()
	case seal != nil && move.Outgoing(), seal != nil && seal.Move > move.IDOrZero():
		return move.MigratedError()
	case move.Incoming():
		return fmt.Errorf("%w, or %w", ErrNotFound, errNotArrived)
	}
	return ErrNotFound
}
