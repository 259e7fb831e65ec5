package core

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
)

// A versioned is the stored form of a small shared record, such as a token.
type versioned[T any] struct {
	Format int `json:"f"`
	Value  T   `json:"v"`
}

// decodeShared returns the value of a shared record, or the zero value if the record does not exist. The
// source of a migration keeps using its sealed copy, also while the migration is reversed or abandoned.
func decodeShared[T any](rec *Record, mv *move) (T, error) {
	var stored versioned[T]
	sl, original := unseal(rec)
	if rec.Version == 0 || sl != nil && !mv.keepsCopies() && mv.obsolete(sl) {
		return stored.Value, nil
	}
	err := json.Unmarshal(original.State, &stored)
	if stored.Format > formatVersion {
		err = ErrFormat
	}
	if err != nil {
		return stored.Value, fmt.Errorf("cannot decode the record %s: %w", rec.Key, err)
	}
	return stored.Value, nil
}

// updateShared changes a shared record with compare-and-set. change may be called more than once.
func updateShared[T any](ctx context.Context, s *Scheduler, key string, change func(*T) error) error {
	stripes, err := s.stripeCount(ctx)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		rec, mv, err := readWithMove(ctx, s.store, key, stripes)
		if err != nil {
			return err
		}
		if err := s.checkShared(ctx, &rec); err != nil {
			return err
		}
		if mv.incoming() && mv.Role == MigrationTarget && mv.Shared == 0 {
			return fmt.Errorf("%w, and the other backend's holds and tokens have not arrived yet; "+
				"try again in a few seconds, or repeat the latest belfry migrate command if it has stopped", ErrMigrating)
		}
		value, err := decodeShared[T](&rec, mv)
		if err == nil {
			err = change(&value)
		}
		if err != nil {
			return err
		}
		state := marshalPlain(&versioned[T]{formatVersion, value})
		r, err := applyOne(ctx, s.store, Op{Old: rec, New: Record{State: state}, Announce: true})
		switch {
		case err != nil:
			return err
		case errors.Is(r.Err, ErrConflict) && !bytes.Equal(r.Current.State, state):
		case r.Err != nil && !errors.Is(r.Err, ErrConflict):
			return r.Err
		default:
			return s.confirmCreation(ctx)
		}
	}
	return ctx.Err()
}
