package meta

import (
	"slices"

	"github.com/belfry-io/belfry/core/admintype"
)

// MigrationOf returns the public form of a move, or nil for a store in normal operation.
func MigrationOf(m *Move) *admintype.Migration {
	if m.HasAllJobs() {
		return nil
	}
	return &admintype.Migration{
		Role:     m.Role,
		Peer:     m.Peer,
		Started:  m.ID.Time(),
		Updated:  m.Updated.Time(),
		Finished: m.Finished.Time(),
		Reverses: m.Reverses,
		Moved:    m.Moved,
		Total:    m.Total,
		Waiting:  slices.Clone(m.Waiting),
		Silent:   m.Silent,
	}
}
