package meta

import (
	"fmt"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
)

// A Move is the part of the metadata record that describes the latest migration or restore (R33).
// It is immutable, and its methods accept nil unless they say otherwise. The JSON names are part of
// the stored format.
type Move struct {
	ID       clock.Micros `json:"id"` // the start time; equal in both stores, and higher than any earlier ID
	Role     string       `json:"role"`
	Peer     string       `json:"peer,omitempty"`
	Previous clock.Micros `json:"prev,omitempty"`    // ID of the source's previous move
	Replaced clock.Micros `json:"was,omitempty"`     // ID of this store's previous move
	Epoch    string       `json:"epoch,omitempty"`   // the source's epoch, which identifies a source without a previous move
	Follows  bool         `json:"follows,omitempty"` // the source's previous move did not finish
	Reverses bool         `json:"back,omitempty"`    // the target has sealed jobs for an unfinished move
	Origin   clock.Micros `json:"origin,omitempty"`  // ID of the first move that these jobs have made
	Merge    bool         `json:"merge,omitempty"`   // the restore adds to the store's own data
	Into     string       `json:"into,omitempty"`    // the store's epoch, if the restore has found no jobs in the store

	Shared    clock.Micros `json:"shared,omitempty"`   // when the records that are not jobs had moved
	Closing   bool         `json:"closing,omitempty"`  // the last scan of the source may have begun
	Stopping  bool         `json:"stopping,omitempty"` // the move will be replaced and cannot be resumed
	Finished  clock.Micros `json:"finished,omitempty"`
	Abandoned clock.Micros `json:"abandoned,omitempty"`
	OldSeals  bool         `json:"seals,omitempty"` // the target holds seals from an earlier move
	Tidied    bool         `json:"tidied,omitempty"`

	// PeerFull is the ID of the move during which this store began to act without writing to the
	// other store, which was full. A source recalls its undelivered records ([Move.Recalling]), and
	// a target evacuates the source ([Move.Evacuating]).
	PeerFull clock.Micros `json:"full,omitempty"`

	Updated clock.Micros `json:"seen,omitempty"`
	Moved   int          `json:"moved,omitempty"`
	Total   int          `json:"total,omitempty"`
	Waiting []string     `json:"waiting,omitempty"`
	Silent  bool         `json:"silent,omitempty"`
}

// Values of [Move.Role].
const (
	RoleStandby = "standby" // the store waits for a migration or a restore
	RoleTarget  = "target"  // jobs are moving into the store
	RoleSource  = "source"  // jobs are moving or have moved out of the store
	RoleRestore = "restore" // a backup is being restored into the store
)

// AbandonedPeer is the Peer of a source that is taking its jobs back.
const AbandonedPeer = "its own sealed copies"

// IDOrZero returns the move's ID, or 0 if m is nil.
func (m *Move) IDOrZero() clock.Micros {
	if m == nil {
		return 0
	}
	return m.ID
}

// OriginOrZero returns the move's Origin, or 0 if m is nil.
func (m *Move) OriginOrZero() clock.Micros {
	if m == nil {
		return 0
	}
	return m.Origin
}

// Active reports whether the store has an unfinished move, in any role.
func (m *Move) Active() bool { return m != nil && m.Finished == 0 }

// OnStandby reports whether the store waits for a migration or a restore that has not begun.
func (m *Move) OnStandby() bool { return m.Active() && m.Role == RoleStandby }

// Outgoing reports whether the store is the source of the move, which may have finished.
func (m *Move) Outgoing() bool { return m != nil && m.Role == RoleSource }

// Sending reports whether the store is the source of an unfinished move.
func (m *Move) Sending() bool { return m.Outgoing() && m.Active() }

// Incoming reports whether the store receives jobs or waits for them on standby.
func (m *Move) Incoming() bool { return m.Active() && m.Role != RoleSource }

// AwaitsShared reports whether another store's holds, cordons and tokens have yet to arrive.
func (m *Move) AwaitsShared() bool { return m.Incoming() && m.Role != RoleRestore && m.Shared == 0 }

// AwaitsTokens reports whether a migration or a restore may still bring tokens. A merge brings none.
func (m *Move) AwaitsTokens() bool { return m.Incoming() && m.Shared == 0 && !m.Merge }

// Gone reports whether the store is the source of a finished move.
func (m *Move) Gone() bool { return m.Outgoing() && m.Finished != 0 }

// HasAllJobs reports whether the store is in normal operation, so that no job can be in another
// store.
func (m *Move) HasAllJobs() bool { return !m.Active() && !m.Outgoing() }

// ReadsSource reports whether the move compares its target's waiting jobs with a live source. A
// restore and an abandoned migration cannot tell what the source has run. m may be the record of
// either store, but must not be nil.
func (m *Move) ReadsSource() bool {
	return (m.Role == RoleTarget || m.Role == RoleSource) && m.Abandoned == 0
}

// TwoFleets reports whether the pods of another store may use the same locks and groups.
func (m *Move) TwoFleets() bool { return m.Outgoing() || m.Active() && m.Role != RoleRestore }

// Obsolete reports whether a seal only takes up space, because its job has certainly arrived in the
// other store.
func (m *Move) Obsolete(seal *Seal) bool {
	placeholder := seal.Move == 0
	replaced := seal.Move < m.IDOrZero()
	finished := seal.Move == m.IDOrZero() && !m.Active()
	return placeholder || replaced || finished
}

// KeepsCopies reports whether the store's sealed copies of shared records are in effect. That is
// the case as long as the store may have jobs that those records govern, and until each record has
// come back.
func (m *Move) KeepsCopies() bool { return m.Outgoing() || m.TakesBack() }

// TakesBack reports whether the store is getting back the jobs of an unfinished or abandoned move.
func (m *Move) TakesBack() bool {
	return m.Incoming() && (m.Reverses || m.Peer == AbandonedPeer)
}

// Settled reports whether no process can still deliver a job for the move with the given ID.
// inFlight is the longest time that a write can be on its way to the store.
func (m *Move) Settled(id, now, inFlight clock.Micros) bool {
	if id == 0 {
		return true
	}
	longReplaced := id < m.IDOrZero() && now > m.ID+inFlight
	longFinished := id <= m.IDOrZero() && !m.Active() && now > m.Finished+inFlight
	return longReplaced || longFinished
}

// MigratedError returns [errs.ErrMigrated] with the name of the new store, if that is known.
func (m *Move) MigratedError() error {
	if !m.Outgoing() || m.Peer == "" {
		return fmt.Errorf("%w; use the new backend", errs.ErrMigrated)
	}
	return fmt.Errorf("%w; use %s", errs.ErrMigrated, m.Peer)
}

// Describe completes the sentence "the store is" for an unfinished move. m must not be nil.
func (m *Move) Describe() string {
	switch m.Role {
	case RoleStandby:
		return "on standby"
	case RoleSource:
		return "moving its jobs to " + m.Peer
	}
	return "receiving jobs from " + m.Peer
}

// HasSeals reports whether the store may hold seals.
func (m *Move) HasSeals() bool { return m != nil && (m.Role == RoleSource || m.OldSeals) }

// Starting reports whether m is a target's record that may not have reached the source.
func (m *Move) Starting() bool {
	if !m.Active() || m.Role != RoleTarget {
		return false
	}
	return m.Shared == 0 || m.Evacuating() // an evacuation does not write to the source
}

// AwaitsSource reports whether m is recorded only in its target, and can still be recorded in the
// store that has the given move and epoch.
func (m *Move) AwaitsSource(source *Move, epoch string) bool {
	if !m.Starting() || m.Previous != source.IDOrZero() {
		return false
	}
	return source != nil || m.Epoch == epoch
}

// Crossed reports whether m and other are the first halves of two starts in opposite directions.
// Neither start can be completed.
func (m *Move) Crossed(other *Move) bool {
	bothStarting := m.Starting() && other.Starting()
	return bothStarting && m.Previous == other.Replaced && m.Replaced == other.Previous
}

// Evacuable reports whether the store is safe to leave without changing its move. Such a store
// starts no declared job, and grants no lock or group slot whose record is missing.
func (m *Move) Evacuable() bool {
	if m.Sending() {
		return m.Follows
	}
	return m.Active() && m.Role == RoleTarget
}

// MayBeEvacuated reports whether an evacuation may have deleted records from the store.
func (m *Move) MayBeEvacuated() bool { return m.Evacuable() || m.Gone() && m.Follows }

// Recalling reports whether the store is a source that has begun to take back its undelivered
// records, because the target was full.
func (m *Move) Recalling() bool { return m.Outgoing() && m.PeerFull != 0 }

// Evacuating reports whether the store is a target that takes the records out of a full source, and
// may therefore hold records in escrow.
func (m *Move) Evacuating() bool { return m.Incoming() && m.PeerFull != 0 }

// EvacuationAbandoned reports whether the store has given up an unfinished evacuation.
func (m *Move) EvacuationAbandoned() bool { return m.Evacuating() && m.Abandoned != 0 }

// Evacuated reports whether m has finished without the store that has the move other, which is
// therefore out of date.
func (m *Move) Evacuated(other *Move) bool {
	if m == nil || !other.Active() {
		return false
	}
	evacuation := m.Role == RoleTarget && m.PeerFull != 0
	completed := m.Finished != 0 && m.Abandoned == 0
	return evacuation && completed && m.Continues(other)
}

// Continues reports whether other is the same move as m, or the move that m's source had before.
// Neither may be nil.
func (m *Move) Continues(other *Move) bool { return other.ID == m.ID || other.ID == m.Previous }
