package core

import (
	"encoding/json"
	"fmt"
)

// meta is the store's metadata record. It holds settings that all pods must agree on.
type meta struct {
	Format  int   `json:"format"`
	Stripes int   `json:"stripes"` // never changes
	Move    *move `json:"move,omitempty"`
}

// migratingFormat is the format number of the metadata record during a migration, and after the
// jobs have left. It stops older versions from opening the store.
const migratingFormat = 2

func decodeMeta(b []byte) (meta, error) {
	var m meta
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("the store's metadata record is corrupt: %w", err)
	}
	if m.Format > formatVersion && (m.Format > migratingFormat || m.Move == nil) {
		return m, fmt.Errorf("the store has format version %d, but this program supports only version %d and earlier: %w", m.Format, formatVersion, ErrFormat)
	}
	if m.Stripes < 1 || m.Stripes > 4096 {
		return m, fmt.Errorf("the store's metadata record is corrupt: it specifies %d index shards (valid range: 1 to 4096)", m.Stripes)
	}
	return m, nil
}

func encodeMeta(m meta) []byte {
	if m.Format = formatVersion; m.Move.active() || m.Move.outgoing() {
		m.Format = migratingFormat
	}
	return marshalPlain(&m)
}

// moveIn returns the move in a metadata record, which may be missing after the store was emptied.
func moveIn(rec *Record) (*move, error) {
	if rec.Version == 0 {
		return nil, nil //nolint:nilnil // a nil move is valid
	}
	m, err := decodeMeta(rec.State)
	return m.Move, err
}
