package main

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core"
)

// A faultyLocker wraps a store's native Locker and drops some of its responses.
type faultyLocker struct {
	core.Locker

	faulty *faultyStore
}

// OpenSession calls the store and may drop the response.
func (l faultyLocker) OpenSession(ctx context.Context, n core.Session) (core.Session, error) {
	opened, err := l.Locker.OpenSession(ctx, n)
	return opened, l.maybeDrop(ctx, err)
}

// RenewSession calls the store and may drop the response.
func (l faultyLocker) RenewSession(ctx context.Context, n core.Session) (core.Session, error) {
	renewed, err := l.Locker.RenewSession(ctx, n)
	return renewed, l.maybeDrop(ctx, err)
}

// EndSession calls the store and may drop the response.
func (l faultyLocker) EndSession(ctx context.Context, id string, heartbeat uint64) error {
	return l.maybeDrop(ctx, l.Locker.EndSession(ctx, id, heartbeat))
}

// Sessions calls the store and may drop the response.
func (l faultyLocker) Sessions(ctx context.Context) ([]core.Session, error) {
	all, err := l.Locker.Sessions(ctx)
	if err == nil && l.faulty.dropResponse(ctx) {
		return nil, errResponseLost
	}
	return all, err
}

// maybeDrop returns err. If err is nil and the response is dropped, it returns an error that wraps
// core.ErrUncertain.
func (l faultyLocker) maybeDrop(ctx context.Context, err error) error {
	if err == nil && l.faulty.dropResponse(ctx) {
		return fmt.Errorf("%w: %w", errResponseLost, core.ErrUncertain)
	}
	return err
}
