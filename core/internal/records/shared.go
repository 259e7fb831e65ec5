package records

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// A versioned is the stored form of a small shared record, such as a token.
type versioned[T any] struct {
	Format int `json:"f"`
	Value  T   `json:"v"`
}

// DecodeShared returns the value of a shared record, or the zero value if the record does not
// exist. The source of a migration keeps using its sealed copy, also while the migration is
// reversed or abandoned.
func DecodeShared[T any](rec *storetype.Record, move *meta.Move) (T, error) {
	var stored versioned[T]
	seal, original := meta.Unseal(rec)
	obsolete := seal != nil && !move.KeepsCopies() && move.Obsolete(seal)
	if rec.Version == 0 || obsolete {
		return stored.Value, nil
	}
	err := json.Unmarshal(original.State, &stored)
	if stored.Format > format.Version {
		err = errs.ErrFormat
	}
	if err != nil {
		return stored.Value, fmt.Errorf("cannot decode the record %s: %w", rec.Key, err)
	}
	return stored.Value, nil
}

// EncodeShared returns the State of a shared record.
func EncodeShared[T any](value T) []byte {
	return format.MarshalPlain(&versioned[T]{format.Version, value})
}

// ErrNoEntry is the errs.ErrNotFound of a change to something that a shared record lacks. A standby
// cannot know that, so [UpdateShared] returns errs.ErrMigrating there instead.
var ErrNoEntry = fmt.Errorf("%w", errs.ErrNotFound)

// UpdateShared changes the value of a shared record. change may be called more than once.
func UpdateShared[T any](ctx context.Context, client *storeio.Client, key string, change func(*T) error) error {
	return client.Update(ctx, storeio.Update{
		Keys: []string{key},
		Change: func(_ int, rec *storetype.Record, move *meta.Move) (*storetype.Op, error) {
			if move.AwaitsShared() && move.Role == meta.RoleTarget {
				return nil, fmt.Errorf("%w, and the other backend's holds and tokens have not arrived yet; "+
					"try again in a few seconds, or repeat the latest belfry migrate command if it has stopped", errs.ErrMigrating)
			}
			value, err := DecodeShared[T](rec, move)
			if err != nil {
				return nil, err
			}
			err = change(&value)
			if errors.Is(err, ErrNoEntry) && move.AwaitsShared() {
				return nil, fmt.Errorf("%w, and the old backend keeps its holds, cordons and tokens until then; "+
					"make the change in the old backend, or here after the migration", errs.ErrMigrating)
			}
			if err != nil {
				return nil, err
			}
			return &storetype.Op{New: storetype.Record{State: EncodeShared(value)}, Announce: true}, nil
		},
	})
}
