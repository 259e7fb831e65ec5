package migrate

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// releasedPosition returns the place in the due index of a job that has stopped waiting. The time
// may be early (R22).
func releasedPosition(rec *storetype.Record, state *step.State, now clock.Micros) (queue string, due time.Time) {
	job := jobdef.FactsOf(rec)
	if state.Cursor != 0 && len(state.Runs) == 0 {
		now = state.Cursor
	}
	return job.QueueName(), now.Time()
}

// release takes records out of keyspace.IncomingQueue. The jobs among them start to run, so the
// source must not have them.
func (e *endpoint) release(ctx context.Context, keys []string, move *meta.Move) error {
	r := &receiver{endpoint: e, move: move}
	return e.updateKeys(ctx, keys, func(_ int, rec *storetype.Record) (*storetype.Op, error) {
		p := newParcel(rec)
		switch {
		case rec.Queue != keyspace.IncomingQueue:
			return storeio.NoWrite()
		case !p.readable:
			return &storetype.Op{New: storetype.Record{State: rec.State}, Announce: true}, nil
		}

		a := &arrival{Record: p.rec, state: p.state}
		r.stopWaiting(a, 0)
		e.gaps.setSkipped(a.Key, a.skipped)
		t := a.state.Transit.OrZero()
		t.Arrived = move.ID
		t.Local = true
		a.state.Transit = &t
		a.Spec = nil
		a.State = step.EncodeState(&a.state)
		return &storetype.Op{New: a.Record, History: a.history, Announce: true}, nil
	})
}

// stopWaiting prepares a waiting job to run without the state of a counterpart. It skips the fire
// times that a counterpart may have run, including those up to decided.
//
// A migration knows that the source has not run a one-off job with this ID, so that job still runs.
// The wait does not make its fire time a misfire. The exception is a declared job that is past its
// retention, because the source's pods declare it too, and may have run and removed it.
func (r *receiver) stopWaiting(a *arrival, decided clock.Micros) {
	a.state.Transit = &step.Transit{Arrived: r.move.ID}
	a.Queue, a.Due = releasedPosition(&a.Record, &a.state, r.now())
	if jobdef.DecodeOrdered(&a.Record) != nil { // it blocks later tasks only from within its lane
		_ = r.advance(a, step.Alive) // after an error, a pod moves the task
	}

	now := r.now()
	until := max(decided, r.move.ID, r.move.Abandoned)
	if a.state.Cursor == 0 || a.state.Cursor > max(now, until) {
		return
	}
	spec, err := jobdef.DecodeRecord(&a.Record)
	if err != nil {
		return // a pod applies the misfire policy
	}
	if spec.OneOff() != 0 {
		a.state.Transit = &step.Transit{Arrived: r.move.ID, From: a.state.Cursor, To: now}
		stillRuns := r.move.ReadsSource() && (spec.Source == "" || now < a.state.Cursor+spec.KeptFor())
		if stillRuns {
			until = decided
		}
	}
	if a.state.Cursor > until {
		return
	}

	before := *a
	err = r.advance(a, step.Alive, step.Event{
		Type:   step.EventSkipPassed,
		Until:  until,
		Reason: "the backend was waiting for a migration or restore",
	})
	if err != nil {
		*a = before
	}
}

// ReleaseWaiting lets the jobs run that still wait for the finished move with the given ID. A
// client that stalled can create such a job after the migration has ended.
func (host Host) ReleaseWaiting(ctx context.Context, id clock.Micros) error {
	e := endpointOf(host)
	e.fenceUntilReplaced(id)
	return e.releaseAll(ctx, id)
}

// releaseAll empties keyspace.IncomingQueue after the move with the given ID has finished.
func (e *endpoint) releaseAll(ctx context.Context, id clock.Micros) error {
	cursor := storetype.DueQuery{Queue: keyspace.IncomingQueue}
	for {
		recs, err := e.indexed(ctx, &cursor, clock.MaxInstant, storeio.BatchRecords)
		if err != nil || len(recs) == 0 {
			return err
		}
		move, err := e.readMove(ctx)
		if err != nil || move.IDOrZero() != id { // the entries may wait for a newer move
			return err
		}
		if err := e.release(ctx, storeio.KeysOf(recs), move); err != nil {
			return err
		}
	}
}
