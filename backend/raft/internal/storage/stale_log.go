package storage

import (
	"errors"
	"fmt"

	hraft "github.com/hashicorp/raft"
)

// A member that installs a snapshot must discard its log, unless the log contains the snapshot's
// last entry (Raft paper, figure 13). hashicorp/raft keeps the log (its issue 697). The member then
// rejects all later entries, or sends uncommitted entries to others when it becomes the leader.

// discardStaleLog deletes the entries that a durable snapshot with the given index and term
// supersedes. It also runs at startup, which completes the work after a crash.
func discardStaleLog(logs hraft.LogStore, index, term uint64) error {
	first, err := logs.FirstIndex()
	if err != nil {
		return fmt.Errorf("read the log: %w", err)
	}
	if first == 0 || first > index {
		return nil
	}
	var entry hraft.Log
	switch err := logs.GetLog(index, &entry); {
	case errors.Is(err, hraft.ErrLogNotFound):
		// Entries after the missing one were appended to the snapshot, so they are valid.
	case err != nil:
		return fmt.Errorf("cannot read log entry %d: %w", index, err)
	case entry.Term == term:
		return nil
	default:
		// The conflicting entry is deleted last, because only it shows that the others are stale.
		if err := deleteAfter(logs, index); err != nil {
			return err
		}
	}
	if err := logs.DeleteRange(first, index); err != nil {
		return fmt.Errorf("cannot delete the log up to entry %d: %w", index, err)
	}
	return nil
}

// deleteAfter deletes the entries that follow index.
func deleteAfter(logs hraft.LogStore, index uint64) error {
	last, err := logs.LastIndex()
	if err == nil && last > index {
		err = logs.DeleteRange(index+1, last)
	}
	if err != nil {
		return fmt.Errorf("cannot delete the log after entry %d: %w", index, err)
	}
	return nil
}

// A supersedingSnapshotStore calls discardStaleLog whenever a snapshot is complete.
type supersedingSnapshotStore struct {
	hraft.SnapshotStore

	logs hraft.LogStore
}

func (s supersedingSnapshotStore) Create(version hraft.SnapshotVersion, index, term uint64, configuration hraft.Configuration,
	configurationIndex uint64, trans hraft.Transport,
) (hraft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return &supersedingSink{SnapshotSink: sink, logs: s.logs, index: index, term: term}, nil
}

type supersedingSink struct {
	hraft.SnapshotSink

	logs        hraft.LogStore
	index, term uint64
}

func (s *supersedingSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	return discardStaleLog(s.logs, s.index, s.term)
}
