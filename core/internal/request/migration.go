package request

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

var errNotArrived = fmt.Errorf("%w, so the job cannot be used in this backend yet; try again later, or check the progress with belfry doctor", errs.ErrMigrating)

// checkMove returns an error if a migration forbids the request. req.read must have been called.
func (req *Request) checkMove(move *meta.Move) error {
	absent := req.rec.Version == 0 || req.seal != nil
	isPut := req.MakeEvent == nil && req.Events[0].Type == step.EventPut
	// The arriving task would overwrite its replacement, so that request needs the record.
	creates := req.Creates || isPut && !req.Events[0].ReplacesTask()
	switch {
	case absent && move.Outgoing(), req.seal != nil && req.seal.Move > move.IDOrZero():
		return move.MigratedError()
	case req.seal != nil && !move.Obsolete(req.seal):
		return errNotArrived
	case creates:
		return nil
	case absent && move.Incoming(), req.State.Transit.Waits():
		return errNotArrived
	}
	return nil
}

// checkEvacuation returns an error if the request must not create its job a second time. A move back
// from a full store deletes the records that it moves, so the job could then exist in both stores. A
// waiting job is safe, because the migration merges it with its counterpart.
func (c *Client) checkEvacuation(ctx context.Context, req *Request) error {
	if req.Next.Transit.Waits() {
		return nil
	}
	move, err := c.client.CurrentMove(ctx)
	if err == nil && move.MayBeEvacuated() {
		return fmt.Errorf("%w during a migration", storeio.ErrNoResend)
	}
	return err
}

// MissingJob returns the error for a job that has no record or only a seal.
func (c *Client) MissingJob(ctx context.Context, rec *storetype.Record) error {
	move, err := c.client.CurrentMove(ctx)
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
		return fmt.Errorf("%w, or %w", errs.ErrNotFound, errNotArrived)
	}
	return errs.ErrNotFound
}
