package core

import "fmt"

// A move is the part of the metadata record that describes the latest migration or restore (R33).
// It is immutable, and its methods accept nil. The JSON names are part of the stored format.
type move struct {
	ID       micros `json:"id"` // the start time; equal in both stores, and higher than any earlier ID
	Role     string `json:"role"`
	Peer     string `json:"peer,omitempty"`
	Previous micros `json:"prev,omitempty"`    // ID of the source's previous move
	Replaced micros `json:"was,omitempty"`     // ID of this store's previous move
	Epoch    string `json:"epoch,omitempty"`   // the source's epoch, which identifies a source without a previous move
	Follows  bool   `json:"follows,omitempty"` // the source's previous move did not finish
	Reverses bool   `json:"back,omitempty"`    // the target has sealed jobs for an unfinished move
	Origin   micros `json:"origin,omitempty"`  // ID of the first move that these jobs have made
	Merge    bool   `json:"merge,omitempty"`   // the restore adds to the store's own data
	Into     string `json:"into,omitempty"`    // the store's epoch, if the restore has found no jobs in the store

	Shared    micros `json:"shared,omitempty"`   // when the records that are not jobs had moved
	Closing   bool   `json:"closing,omitempty"`  // the last scan of the source may have begun
	Stopping  bool   `json:"stopping,omitempty"` // the move will be replaced and cannot be resumed
	Finished  micros `json:"finished,omitempty"`
	Abandoned micros `json:"abandoned,omitempty"`
	OldSeals  bool   `json:"seals,omitempty"` // the target holds seals from an earlier move
	Tidied    bool   `json:"tidied,omitempty"`

	// PeerFull is the ID of the move during which this store began to act without writing to the other
	// store, which was full. A source recalls its undelivered records, and a target evacuates the source.
	PeerFull micros `json:"full,omitempty"`

	Updated micros   `json:"seen,omitempty"`
	Moved   int      `json:"moved,omitempty"`
	Total   int      `json:"total,omitempty"`
	Waiting []string `json:"waiting,omitempty"`
}

func (m *move) id() micros {
	if m == nil {
		return 0
	}
	return m.ID
}

func (m *move) origin() micros {
	if m == nil {
		return 0
	}
	return m.Origin
}

func (m *move) active() bool   { return m != nil && m.Finished == 0 }
func (m *move) outgoing() bool { return m != nil && m.Role == MigrationSource }
func (m *move) incoming() bool { return m.active() && m.Role != MigrationSource }
func (m *move) gone() bool     { return m.outgoing() && m.Finished != 0 }

// hasAllJobs reports whether the store is in normal operation, so that no job can be in another store.
func (m *move) hasAllJobs() bool { return !m.active() && !m.outgoing() }

// readsSource reports whether the move compares its target's waiting jobs with a live source. A restore
// and an abandoned migration cannot tell what the source has run. m may be the record of either store.
func (m *move) readsSource() bool {
	return (m.Role == MigrationTarget || m.Role == MigrationSource) && m.Abandoned == 0
}

// twoFleets reports whether the pods of another store may use the same locks and groups.
func (m *move) twoFleets() bool { return m.outgoing() || m.active() && m.Role != MigrationRestore }

// obsolete reports whether a seal only takes up space, because its job has certainly arrived in the
// other store.
func (m *move) obsolete(s *seal) bool {
	return s.Move == 0 || s.Move < m.id() || s.Move == m.id() && !m.active()
}

// keepsCopies reports whether the store's sealed copies of shared records are in effect. That is the case
// as long as the store may have jobs that those records govern, and until each record has come back.
func (m *move) keepsCopies() bool { return m.outgoing() || m.takesBack() }

// takesBack reports whether the store is getting back the jobs of an unfinished or abandoned move.
func (m *move) takesBack() bool {
	return m.incoming() && (m.Reverses || m.Peer == abandonedPeer)
}

// settled reports whether no process can still deliver a job for the move with the given ID.
func (m *move) settled(id, now micros) bool {
	return id == 0 || id < m.id() && now > m.ID+tombstoneRetention || id <= m.id() && !m.active() && now > m.Finished+tombstoneRetention
}

// errMigrated returns [ErrMigrated] with the name of the new store, if that is known.
func (m *move) errMigrated() error {
	if !m.outgoing() || m.Peer == "" {
		return fmt.Errorf("%w; use the new backend", ErrMigrated)
	}
	return fmt.Errorf("%w; use %s", ErrMigrated, m.Peer)
}

var errNotArrived = fmt.Errorf("%w, so the job cannot be used in this backend yet; try again later, or check the progress with belfry doctor", ErrMigrating)
