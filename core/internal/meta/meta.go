package meta

import (
	"encoding/json"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
)

// Settings is the store's metadata record. It holds settings that all pods must agree on.
type Settings struct {
	Format  int   `json:"format"`  // a program refuses a store whose format exceeds its LatestFormat
	Stripes int   `json:"stripes"` // never changes
	Move    *Move `json:"move,omitempty"`

	// Level is 2 in a new store and after a finished upgrade. Version 0.6.0 then writes tasks as this
	// version always does.
	Level int `json:"level,omitempty"`
}

const (
	// MigratingFormat replaces format 1 during a migration, and after the jobs have left.
	MigratingFormat = 2

	// LatestFormat is the highest format that this build supports. A release that changes the store in
	// a way that its predecessor cannot follow raises it, and makes the change only in a store that
	// has the new format (R12).
	LatestFormat = 2
)

// ErrNewerStore means that the store's format exceeds LatestFormat.
var ErrNewerStore = fmt.Errorf("%w; upgrade belfry", errs.ErrFormat)

// CurrentLevel returns the number that "belfry upgrade" compares with LatestFormat. Formats 1 and 2
// only show whether the store is migrating, so it returns the field Level for them.
func (s *Settings) CurrentLevel() int {
	if s.Format > MigratingFormat {
		return s.Format
	}
	return max(s.Level, 1)
}

// Upgrade gives the settings the latest format.
func (s *Settings) Upgrade() { s.Format, s.Level = LatestFormat, 2 }

// Decode decodes and validates the State of the metadata record.
func Decode(state []byte) (Settings, error) {
	var m Settings
	if err := json.Unmarshal(state, &m); err != nil {
		return m, fmt.Errorf("the store's metadata record is corrupt: %w", err)
	}
	if m.Format > LatestFormat {
		return m, fmt.Errorf("the store has format version %d, but this program supports only version %d and earlier: %w", m.Format, LatestFormat, ErrNewerStore)
	}
	if m.Stripes < 1 || m.Stripes > 4096 {
		return m, fmt.Errorf("the store's metadata record is corrupt: it specifies %d index shards (valid range: 1 to 4096)", m.Stripes)
	}
	return m, nil
}

// Encode returns the State of the metadata record, with the format number that fits the move.
func Encode(settings Settings) []byte {
	switch {
	case settings.Format > MigratingFormat:
	case settings.Move.HasAllJobs():
		settings.Format = 1
	default:
		settings.Format = MigratingFormat
	}
	return format.MarshalPlain(&settings)
}
