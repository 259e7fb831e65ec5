package core

// This file decides what a request may do after the response to one of its writes was lost. See R1
// in internal/storeio/DESIGN.md.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

var (
	errUnconfirmed = fmt.Errorf("the store's response was lost, so the request may or may not have been applied; "+
		"check the job before you repeat the request: %w", ErrUncertain)
	errForgotten = fmt.Errorf("the store's response was lost, and the job's record may have expired since; "+
		"check whether the job has run before you repeat the request: %w", ErrUncertain)
)

// unconfirmed describes the record on which a request may or may not have been applied.
type unconfirmed struct {
	server     string
	version    uint64
	requestIDs []string
}

// noteLostResponse records that the request's write, which was sent at the given monotonic time, may
// have been applied.
func (req *request) noteLostResponse(sent time.Duration) {
	if req.responseLost() {
		return
	}
	lifetime := step.RequestLifetime(cmp.Or(req.effects.Spec, req.spec), &req.events[0])
	req.recognizableUntil = sent + lifetime/2 // the other half covers the time for which a write is in flight
}

// responseLost reports whether an earlier write may have been applied, because its response was lost.
func (req *request) responseLost() bool {
	return req.recognizableUntil != 0
}

// mayBeForgotten reports whether the record that showed a lost write may have been removed by now.
func (req *request) mayBeForgotten(now time.Duration) bool {
	return req.responseLost() && now >= req.recognizableUntil
}

// transmit sends the request's operation once.
func (s *Scheduler) transmit(ctx context.Context, req *request, op *Op) (Result, error) {
	if req.responseLost() && op.Old.Version == 0 {
		return s.repeatCreation(ctx, req, op)
	}
	sent := s.clock.Now().Mono
	r, err := s.client.Apply(ctx, op)
	if errors.Is(r.Err, ErrUncertain) {
		req.noteLostResponse(sent)
	}
	return r, err
}

// repeatCreation sends a write that creates a job, unless the record of an earlier write may be gone.
// Such a write has no version to compare, so it would succeed a second time.
func (s *Scheduler) repeatCreation(ctx context.Context, req *request, op *Op) (Result, error) {
	// The timeout also withdraws a write that still waits for a shared batch.
	ctx, cancel := context.WithTimeout(ctx, req.recognizableUntil-s.clock.Now().Mono)
	defer cancel()

	err := s.checkEvacuation(ctx, req)
	switch {
	case req.mayBeForgotten(s.clock.Now().Mono):
		return Result{}, storeio.ErrNoResend
	case err != nil:
		return Result{}, err
	}
	return s.client.Apply(ctx, op)
}

// readIsStale reports whether the record that server returned is no newer than the version on which
// that server rejected the request's resent write.
func (req *request) readIsStale(server string) bool {
	sent := req.unconfirmed
	if sent == nil || sent.server != server {
		return false
	}
	return req.rec.Version != 0 && req.rec.Version <= sent.version
}

// unverifiable reports whether the record can no longer show that an unconfirmed request was not
// applied. The record keeps only the latest request ids, and repeating the request could repeat a
// run.
func (req *request) unverifiable() bool {
	u := req.unconfirmed
	if u == nil || req.rec.Version <= u.version {
		return false
	}
	req.unconfirmed = nil
	return len(req.state.RequestIDs) >= step.MaxRequestIDs && !slices.Contains(u.requestIDs, req.state.RequestIDs[0])
}

// interrupted returns the error of a request that has stopped because of err. The error matches
// [ErrUncertain] if an earlier write may have been applied, because a retry could then repeat a
// run.
func (req *request) interrupted(err error) error {
	if errors.Is(err, ErrUncertain) || !req.responseLost() {
		return err
	}
	return fmt.Errorf("%w; %w", err, errUnconfirmed)
}
