package migrate

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// finish marks an incoming move as finished and tidies the store. calendars holds the calendars
// that the arrived jobs were resolved with, by key. finish can be repeated.
func (e *endpoint) finish(ctx context.Context, id clock.Micros, calendars map[string][]byte) error {
	var finished meta.Move
	err := e.editMove(ctx, id, func(move *meta.Move) error {
		move.Waiting = nil
		move.Silent = false
		if move.Finished == 0 {
			move.Finished = e.now()
		}
		finished = *move
		return nil
	})
	if err != nil || finished.Tidied {
		return err
	}

	e.fenceUntilReplaced(id)
	err = errors.Join(e.releaseAll(ctx, id), e.refreshCalendars(ctx, calendars), e.repeatDeclarations(ctx), e.dropCensus(ctx))
	if err == nil && finished.OldSeals {
		err = e.dropSeals(ctx, &finished)
	}
	if err != nil {
		return err
	}

	ctxtime.Sleep(ctx, storeio.MoveSettle-(e.now()-finished.Finished).Duration()) // clients may still create waiting jobs
	if err := e.releaseAll(ctx, id); err != nil {
		return err
	}
	return e.editMove(ctx, id, func(move *meta.Move) error {
		move.Tidied = true
		move.OldSeals = false
		return nil
	})
}

// refreshCalendars updates the jobs whose calendars were written in this store before the jobs
// arrived (R25).
func (e *endpoint) refreshCalendars(ctx context.Context, arrived map[string][]byte) error {
	for page, err := range e.pages(ctx, storetype.ListQuery{Prefix: keyspace.CalendarPrefix, Spec: true}) {
		if err != nil {
			return err
		}
		for i := range page {
			if text, ok := arrived[page[i].Key]; !ok || bytes.Equal(text, page[i].Spec) {
				continue
			}
			if err := e.host.refreshCalendar(ctx, strings.TrimPrefix(page[i].Key, keyspace.CalendarPrefix)); err != nil {
				return err
			}
		}
	}
	return nil
}

// repeatDeclarations makes the pods apply the job sets that they declared while the store was
// waiting. They could not remove the jobs that had not arrived (R31).
func (e *endpoint) repeatDeclarations(ctx context.Context) error {
	return e.updateAll(ctx, storetype.ListQuery{Prefix: keyspace.SyncPrefix}, func(_ int, rec *storetype.Record) (*storetype.Op, error) {
		r, err := records.DecodeSync(rec)
		if err != nil || !r.Early {
			return storeio.NoWrite()
		}
		r.Generation++
		r.Done = false
		r.Early = false
		return storeio.Rewrite(rec, format.MarshalPlain(r)), nil
	})
}

// dropCensus deletes the census, so that the next survey counts the arrived jobs.
func (e *endpoint) dropCensus(ctx context.Context) error {
	return e.updateKeys(ctx, []string{keyspace.CensusKey}, func(_ int, rec *storetype.Record) (*storetype.Op, error) {
		if rec.Version == 0 {
			return storeio.NoWrite()
		}
		return &storetype.Op{Delete: true}, nil
	})
}

// dropSeals deletes the seals that no arriving record has replaced.
func (e *endpoint) dropSeals(ctx context.Context, move *meta.Move) error {
	return e.updateAll(ctx, storetype.ListQuery{}, func(_ int, rec *storetype.Record) (*storetype.Op, error) {
		if seal, _ := meta.Unseal(rec); seal != nil && move.Obsolete(seal) {
			return &storetype.Op{Delete: true}, nil
		}
		return storeio.NoWrite()
	})
}
