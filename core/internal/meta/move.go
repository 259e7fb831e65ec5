package meta

import (
	"fmt"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
)

// A Move is the part of the metadata record that describes the latest migration or restore (R33).
// It is immutable, and its methods accept nil. The JSON names are part of the stored format.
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

	// PeerFull is the ID of the move during which this store began to act without writing to the other
	// store, which was full. A source recalls its undelivered records, and a target evacuates the source.
	PeerFull clock.Micros `json:"full,omitempty"`

	Updated clock.Micros `json:"seen,omitempty"`
	Moved   int          `json:"moved,omitempty"`
	Total   int          `json:"total,omitempty"`
	Waiting []string     `json:"waiting,omitempty"`
}

func (m *Move) IDOrZero() clock.Micros {
	if m == nil {
		return 0
	}
	return m.ID
}

func (m *Move) OriginOrZero() clock.Micros {
	if m == nil {
		return 0
	}
	return m.Origin
}

func (m *Move) Active() bool   { return m != nil && m.Finished == 0 }
func (m *Move) Outgoing() bool { return m != nil && m.Role == RoleSource }
func (m *Move) Incoming() bool { return m.Active() && m.Role != RoleSource }
func (m *Move) Gone() bool     { return m.Outgoing() && m.Finished != 0 }

// HasAllJobs reports whether the store is in normal operation, so that no job can be in another store.
func (m *Move) HasAllJobs() bool { return !m.Active() && !m.Outgoing() }

// ReadsSource reports whether the move compares its target's waiting jobs with a live source. A restore
// and an abandoned migration cannot tell what the source has run. m may be the record of either store.
func (m *Move) ReadsSource() bool {
	return (m.Role == RoleTarget || m.Role == RoleSource) && m.Abandoned == 0
}

// TwoFleets reports whether the pods of another store may use the same locks and groups.
func (m *Move) TwoFleets() bool { return m.Outgoing() || m.Active() && m.Role != RoleRestore }

// Obsolete reports whether a seal only takes up space, because its job has certainly arrived in the
// other store.
func (m *Move) Obsolete(s *Seal) bool {
	return s.Move == 0 || s.Move < m.IDOrZero() || s.Move == m.IDOrZero() && !m.Active()
}

// KeepsCopies reports whether the store's sealed copies of shared records are in effect. That is the case
// as long as the store may have jobs that those records govern, and until each record has come back.
func (m *Move) KeepsCopies() bool { return m.Outgoing() || m.TakesBack() }

// TakesBack reports whether the store is getting back the jobs of an unfinished or abandoned move.
func (m *Move) TakesBack() bool {
	return m.Incoming() && (m.Reverses || m.Peer == AbandonedPeer)
}

// Settled reports whether no process can still deliver a job for the move with the given ID.
// inFlight is the longest time that a write can be on its way to the store.
func (m *Move) Settled(id, now, inFlight clock.Micros) bool {
	return id == 0 || id < m.IDOrZero() && now > m.ID+inFlight || id <= m.IDOrZero() && !m.Active() && now > m.Finished+inFlight
}

// MigratedError returns [ErrMigrated] with the name of the new store, if that is known.
func (m *Move) MigratedError() error {
	if !m.Outgoing() || m.Peer == "" {
		return fmt.Errorf("%w; use the new backend", errs.ErrMigrated)
	}
	return fmt.Errorf("%w; use %s", errs.ErrMigrated, m.Peer)
}

// AbandonedPeer is the Peer of a source that is taking its jobs back.
const AbandonedPeer = "its own sealed copies"

// Describe completes the sentence "the store is" for an unfinished move.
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
	return m.Active() && m.Role == RoleTarget && (m.Shared == 0 || m.PeerFull != 0)
}

// AwaitsSource reports whether m is recorded only in its target, and can still be recorded in the store
// that has the given move and epoch.
func (m *Move) AwaitsSource(source *Move, epoch string) bool {
	return m.Starting() && m.Previous == source.IDOrZero() && (source != nil || m.Epoch == epoch)
}

// Crossed reports whether m and other are the first halves of two starts in opposite directions.
// Neither start can be completed.
func (m *Move) Crossed(other *Move) bool {
	return m.Starting() && other.Starting() && m.Previous == other.Replaced && m.Replaced == other.Previous
}

// Evacuable reports whether the store is safe to leave without changing its move. Such a store starts no
// declared job, and grants no lock or group slot whose record is missing.
func (m *Move) Evacuable() bool {
	return m.Active() && (m.Role == RoleTarget || m.Outgoing() && m.Follows)
}

// Evacuating reports whether the store may hold records in escrow.
func (m *Move) Evacuating() bool { return m.Incoming() && m.PeerFull != 0 }

// Evacuated reports whether m has finished without the store that has the move other, which is therefore
// out of date.
func (m *Move) Evacuated(other *Move) bool {
	return other.Active() && m != nil && m.Role == RoleTarget && m.PeerFull != 0 && m.Finished != 0 && m.Abandoned == 0 &&
		(other.ID == m.ID || other.ID == m.Previous)
}

// Values of [Move.Role].
const (
	RoleStandby = "standby" // the store waits for a migration or a restore
	RoleTarget  = "target"  // jobs are moving into the store
	RoleSource  = "source"  // jobs are moving or have moved out of the store
	RoleRestore = "restore" // a backup is being restored into the store
)
