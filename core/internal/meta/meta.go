package meta

import (
	"encoding/json"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/storetype"
)

// Settings is the store's metadata record. It holds settings that all pods must agree on.
type Settings struct {
	Format  int   `json:"format"`
	Stripes int   `json:"stripes"` // never changes
	Move    *Move `json:"move,omitempty"`
}

// MigratingFormat is the format number of the metadata record during a migration, and after the
// jobs have left. It stops older versions from opening the store.
const MigratingFormat = 2

// Decode decodes and validates the State of the metadata record.
func Decode(state []byte) (Settings, error) {
	var m Settings
	if err := json.Unmarshal(state, &m); err != nil {
		return m, fmt.Errorf("the store's metadata record is corrupt: %w", err)
	}
	migrating := m.Format <= MigratingFormat && m.Move != nil
	if m.Format > format.Version && !migrating {
		return m, fmt.Errorf("the store has format version %d, but this program supports only version %d and earlier: %w", m.Format, format.Version, errs.ErrFormat)
	}
	if m.Stripes < 1 || m.Stripes > 4096 {
		return m, fmt.Errorf("the store's metadata record is corrupt: it specifies %d index shards (valid range: 1 to 4096)", m.Stripes)
	}
	return m, nil
}

// Encode returns the State of the metadata record, with the format number that fits the move.
func Encode(settings Settings) []byte {
	settings.Format = format.Version
	if !settings.Move.HasAllJobs() {
		settings.Format = MigratingFormat
	}
	return format.MarshalPlain(&settings)
}

// MoveIn returns the move in a metadata record, which may be missing after the store was emptied.
func MoveIn(rec *storetype.Record) (*Move, error) {
	if rec.Version == 0 {
		return nil, nil //nolint:nilnil // a nil move is valid
	}
	m, err := Decode(rec.State)
	return m.Move, err
}
