package core

import (
	"bytes"
	"context"
	"errors"
	"time"
)

// releasedPosition returns the place in the due index of a job that has stopped waiting. The time
// may be early (R22).
func releasedPosition(rec *Record, st *state, now micros) (queue string, due time.Time) {
	job := factsOf(rec)
	if st.Cursor != 0 && len(st.Runs) == 0 {
		now = st.Cursor
	}
	return job.queue(), now.time()
}

// release takes records out of the incomingQueue. The jobs among them start to run, so the source
// must not have them. The move is checked after the read, because a record may wait for a newer move.
func (e *endpoint) release(ctx context.Context, keys []string, mv *move) error {
	r := &receiver{endpoint: e, move: mv}
	return e.updateKeys(ctx, keys, func(_ int, rec *Record) (*Op, error) {
		p := newParcel(rec)
		switch current, err := query(ctx, e.conn, e.calls.moveWithin, moveRecheck); {
		case err != nil:
			return nil, err
		case rec.Queue != incomingQueue, current.id() != mv.ID:
			return noWrite()
		case !p.readable:
			return &Op{New: Record{State: rec.State}, Announce: true}, nil
		}
		a := &arrival{Record: p.rec, st: p.st}
		r.stopWaiting(a, 0)
		t := a.st.Transit.value()
		t.Arrived, t.Local = mv.ID, true
		a.st.Transit, a.Spec = &t, nil
		a.State = encodeState(&a.st)
		return &Op{New: a.Record, History: a.history, Announce: true}, nil
	})
}

// stopWaiting prepares a waiting job to run without the state of a counterpart. It skips the fire times
// that a counterpart may have run, including those up to decided.
//
// A migration knows that the source has not run a one-off job with this ID, so that job still runs. The
// wait does not make its fire time a misfire. The exception is a declared job that is past its retention,
// because the source's pods declare it too, and may have run and removed it.
func (r *receiver) stopWaiting(a *arrival, decided micros) {
	a.st.Transit = &transit{Arrived: r.move.ID}
	a.Queue, a.Due = releasedPosition(&a.Record, &a.st, r.now())
	now, until := r.now(), max(decided, r.move.ID, r.move.Abandoned)
	if a.st.Cursor == 0 || a.st.Cursor > max(now, until) {
		return
	}
	sp, err := decodeSpec(a.Spec)
	if err != nil {
		return // a pod applies the misfire policy
	}
	if sp.oneOff() != 0 {
		a.st.Transit = &transit{Arrived: r.move.ID, From: a.st.Cursor, To: now}
		if r.move.readsSource() && (sp.Source == "" || now < a.st.Cursor+sp.retention()) {
			until = decided
		}
	}
	if a.st.Cursor > until {
		return
	}
	if before := *a; r.advance(a, alive, event{typ: evSkipPassed, until: until, reason: "the backend was waiting for a migration or restore"}) != nil {
		*a = before
	}
}

// releaseWaiting lets the jobs run that still wait for the finished move with the given ID. A client
// that stalled can create such a job after the migration has ended.
func releaseWaiting(ctx context.Context, host transferHost, id micros) error {
	return endpointOf(host).releaseAll(ctx, id)
}

// releaseAll empties the incomingQueue after the move with the given ID has finished.
func (e *endpoint) releaseAll(ctx context.Context, id micros) error {
	for cursor := (DueQuery{Queue: incomingQueue}); ; {
		recs, err := e.indexed(ctx, &cursor, maxInstant, transferBatch)
		if err != nil || len(recs) == 0 {
			return err
		}
		mv, err := e.readMove(ctx)
		if err != nil || mv.id() != id { // the entries may wait for a newer move
			return err
		}
		if err := e.release(ctx, keysOf(recs), mv); err != nil {
			return err
		}
	}
}

// finish marks an incoming move as finished and tidies the store. calendars holds the calendars that
// the arrived jobs were resolved with, by key. finish can be repeated.
func (e *endpoint) finish(ctx context.Context, id micros, calendars map[string][]byte) error {
	var finished move
	err := e.editMove(ctx, id, func(mv *move) error {
		if mv.Waiting = nil; mv.Finished == 0 {
			mv.Finished = e.now()
		}
		finished = *mv
		return nil
	})
	if err != nil || finished.Tidied {
		return err
	}
	err = errors.Join(e.releaseAll(ctx, id), e.refreshCalendars(ctx, calendars), e.repeatDeclarations(ctx), e.dropCensus(ctx))
	if err == nil && finished.OldSeals {
		err = e.dropSeals(ctx, &finished)
	}
	if err != nil {
		return err
	}
	sleep(ctx, moveSettle-(e.now()-finished.Finished).duration()) // clients may still create waiting jobs
	if err := e.releaseAll(ctx, id); err != nil {
		return err
	}
	return e.editMove(ctx, id, func(mv *move) error {
		mv.Tidied, mv.OldSeals = true, false
		return nil
	})
}

// refreshCalendars updates the jobs whose calendars were written in this store before the jobs
// arrived (R25).
func (e *endpoint) refreshCalendars(ctx context.Context, arrived map[string][]byte) error {
	for page, err := range e.pages(ctx, ListQuery{Prefix: calendarPrefix, Spec: true}) {
		if err != nil {
			return err
		}
		for i := range page {
			if text, ok := arrived[page[i].Key]; !ok || bytes.Equal(text, page[i].Spec) {
				continue
			}
			if err := e.host.RefreshCalendar(ctx, &page[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// repeatDeclarations makes the pods apply the job sets that they declared while the store was
// waiting. They could not remove the jobs that had not arrived (R31).
func (e *endpoint) repeatDeclarations(ctx context.Context) error {
	for page, err := range e.pages(ctx, ListQuery{Prefix: syncPrefix}) {
		if err != nil {
			return err
		}
		err = e.updateRecords(ctx, page, func(_ int, rec *Record) (*Op, error) {
			r, err := decodeSync(rec)
			if err != nil || !r.Early {
				return noWrite()
			}
			r.Generation, r.Done, r.Early = r.Generation+1, false, false
			return rewrite(rec, marshalPlain(r)), nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// dropCensus deletes the census, so that the next survey counts the arrived jobs.
func (e *endpoint) dropCensus(ctx context.Context) error {
	return e.updateKeys(ctx, []string{censusKey}, func(_ int, rec *Record) (*Op, error) {
		if rec.Version == 0 {
			return noWrite()
		}
		return &Op{Delete: true}, nil
	})
}

// dropSeals deletes the seals that no arriving record has replaced.
func (e *endpoint) dropSeals(ctx context.Context, mv *move) error {
	for page, err := range e.pages(ctx, ListQuery{}) {
		if err != nil {
			return err
		}
		err = e.updateRecords(ctx, page, func(_ int, rec *Record) (*Op, error) {
			if sl, _ := unseal(rec); sl != nil && mv.obsolete(sl) {
				return &Op{Delete: true}, nil
			}
			return noWrite()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// abandonedPeer is the Peer of a source that is taking its jobs back.
const abandonedPeer = "its own sealed copies"
