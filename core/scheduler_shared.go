package core

import (
	"context"
	"encoding/json"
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

// encodeShared returns the State of a shared record.
func encodeShared[T any](value T) []byte { return marshalPlain(&versioned[T]{formatVersion, value}) }

// updateShared changes the value of a shared record. change may be called more than once.
func updateShared[T any](ctx context.Context, client *storeCalls, key string, change func(*T) error) error {
	return client.update(ctx, update{
		keys: []string{key},
		change: func(_ int, rec *Record, mv *move) (*Op, error) {
			if mv.incoming() && mv.Role == MigrationTarget && mv.Shared == 0 {
				return nil, fmt.Errorf("%w, and the other backend's holds and tokens have not arrived yet; "+
					"try again in a few seconds, or repeat the latest belfry migrate command if it has stopped", ErrMigrating)
			}
			value, err := decodeShared[T](rec, mv)
			if err != nil {
				return nil, err
			}
			if err := change(&value); err != nil {
				return nil, err
			}
			return &Op{New: Record{State: encodeShared(value)}, Announce: true}, nil
		},
	})
}
