package core

import (
	"context"
	"fmt"
)

// checkMove returns an error if a migration forbids the request. x.read must have been called.
func (x *request) checkMove(mv *move) error {
	absent := x.rec.Version == 0 || x.seal != nil
	creates := x.creates || x.makeEvent == nil && x.events[0].typ == evPut
	switch {
	case absent && mv.outgoing(), x.seal != nil && x.seal.Move > mv.id():
		return mv.errMigrated()
	case x.seal != nil && !mv.obsolete(x.seal), !creates && (absent && mv.incoming() || x.st.Transit.waits()):
		return errNotArrived
	}
	return nil
}

// missingJob returns the error for a job that has no record or only a seal.
func (s *Scheduler) missingJob(ctx context.Context, rec *Record) error {
	mv, err := s.calls.currentMove(ctx)
	switch sl, _ := unseal(rec); {
	case err != nil:
		return err
	case mv.gone(), sl != nil && (mv.outgoing() || sl.Move > mv.id()):
		return mv.errMigrated()
	case mv.incoming():
		return fmt.Errorf("%w, or %w", ErrNotFound, errNotArrived)
	}
	return ErrNotFound
}
