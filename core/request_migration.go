package core

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
)

// checkMove returns an error if a migration forbids the request. x.read must have been called.
func (x *request) checkMove(mv *meta.Move) error {
	absent := x.rec.Version == 0 || x.seal != nil
	creates := x.creates || x.makeEvent == nil && x.events[0].Type == step.EventPut
	switch {
	case absent && mv.Outgoing(), x.seal != nil && x.seal.Move > mv.IDOrZero():
		return mv.MigratedError()
	case x.seal != nil && !mv.Obsolete(x.seal), !creates && (absent && mv.Incoming() || x.st.Transit.Waits()):
		return errNotArrived
	}
	return nil
}

// missingJob returns the error for a job that has no record or only a seal.
func (s *Scheduler) missingJob(ctx context.Context, rec *Record) error {
	mv, err := s.client.CurrentMove(ctx)
	switch sl, _ := meta.Unseal(rec); {
	case err != nil:
		return err
	case mv.Gone(), sl != nil && (mv.Outgoing() || sl.Move > mv.IDOrZero()):
		return mv.MigratedError()
	case mv.Incoming():
		return fmt.Errorf("%w, or %w", ErrNotFound, errNotArrived)
	}
	return ErrNotFound
}

var errNotArrived = fmt.Errorf("%w, so the job cannot be used in this backend yet; try again later, or check the progress with belfry doctor", ErrMigrating)
