package request

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

var (
	errUnconfirmed = fmt.Errorf("the store's response was lost, so %w; check the job before you repeat the request", errs.ErrUncertain)
	errForgotten   = fmt.Errorf("the store's response was lost, so %w, and the job's record may have expired since; "+
		"check whether the job has run before you repeat the request", errs.ErrUncertain)
)

// unconfirmed describes the record on which a request may or may not have been applied.
type unconfirmed struct {
	server     string
	version    uint64
	requestIDs []string
}

// A lostWrite is a request's first write whose response was lost.
type lostWrite struct {
	confirmable time.Duration // time after the request's start for which the job's record would confirm the write
	specRev     uint64        // revision of the job that the write changed
}

// begin records when the request starts to compute its write. A tombstone's lifetime counts from
// that time, and not from the time at which the write is sent.
func (req *Request) begin(now clock.Reading) {
	if req.Lost == nil {
		req.began = now
	}
}

// noteLostResponse records that the request's write may have been applied.
func (req *Request) noteLostResponse() {
	if req.Lost != nil {
		return
	}
	lifetime := step.RequestLifetime(cmp.Or(req.Effects.Spec, req.Spec), &req.Events[0])
	req.Lost = &lostWrite{
		confirmable: lifetime / 2, // the write may be in flight for the rest of the lifetime
		specRev:     req.State.SpecRev,
	}
}

// timeToConfirm returns for how much longer the job's record would confirm the lost write.
func (req *Request) timeToConfirm(now clock.Reading) time.Duration {
	return req.Lost.confirmable - now.Since(req.began)
}

// mayBeForgotten reports whether the record that a lost write produced may have been removed.
func (req *Request) mayBeForgotten(now clock.Reading) bool {
	return req.Lost != nil && req.timeToConfirm(now) <= 0
}

// deletesAnotherRevision reports whether the request would now delete a job that may have been
// created after its lost write. Deleting an old job leaves no tombstone to confirm that write.
func (req *Request) deletesAnotherRevision() bool {
	return req.Lost != nil && req.Next.Mode == step.ModeDeleted && req.State.SpecRev != req.Lost.specRev
}

// transmit sends the request's operation once.
func (c *Client) transmit(ctx context.Context, req *Request, op *storetype.Op) (storetype.Result, error) {
	if req.Lost != nil && op.Old.Version == 0 {
		return c.repeatCreation(ctx, req, op)
	}
	r, err := c.client.Apply(ctx, op)
	if errors.Is(r.Err, errs.ErrUncertain) {
		req.noteLostResponse()
	}
	return r, err
}

// repeatCreation sends a write that creates a job, unless the record of an earlier write may be gone.
// Such a write has no version to compare, so it would succeed a second time.
func (c *Client) repeatCreation(ctx context.Context, req *Request, op *storetype.Op) (storetype.Result, error) {
	// The timeout also withdraws a write that still waits for a shared batch.
	ctx, cancel := context.WithTimeout(ctx, req.timeToConfirm(c.clock.Now()))
	defer cancel()

	err := c.checkEvacuation(ctx, req)
	switch {
	case req.mayBeForgotten(c.clock.Now()):
		return storetype.Result{}, storeio.ErrNoResend
	case err != nil:
		return storetype.Result{}, err
	}
	return c.client.Apply(ctx, op)
}

// readIsStale reports whether the record that server returned is no newer than the version on which
// that server rejected the request's resent write.
func (req *Request) readIsStale(server string) bool {
	sent := req.unconfirmed
	if sent == nil || sent.server != server {
		return false
	}
	return req.rec.Version != 0 && req.rec.Version <= sent.version
}

// unverifiable reports whether the record can no longer show that an unconfirmed request was not
// applied. The record keeps only the latest request ids, and repeating the request could repeat a
// run.
func (req *Request) unverifiable() bool {
	u := req.unconfirmed
	if u == nil || req.rec.Version <= u.version {
		return false
	}
	req.unconfirmed = nil
	return len(req.State.RequestIDs) >= step.MaxRequestIDs && !slices.Contains(u.requestIDs, req.State.RequestIDs[0])
}

// interrupted returns the error of a request that has stopped because of err. The error matches
// [errs.ErrUncertain] if an earlier write may have been applied, because a retry could then repeat a
// run.
func (req *Request) interrupted(err error) error {
	if errors.Is(err, errs.ErrUncertain) || req.Lost == nil {
		return err
	}
	return fmt.Errorf("%w; %w", err, errUnconfirmed)
}
