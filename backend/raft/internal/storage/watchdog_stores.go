package storage

import (
	"errors"
	"io"
	"io/fs"

	hraft "github.com/hashicorp/raft"
)

// This file wraps Raft's stores with the watchdog. Errors are returned unwrapped, because
// hashicorp/raft compares some of them by their text.

type watchedLogStore struct {
	hraft.LogStore

	watchdog *watchdog
}

// IsMonotonic implements [hraft.MonotonicLogStore].
func (s *watchedLogStore) IsMonotonic() bool { return IsMonotonic(s.LogStore) }

// IsMonotonic reports whether s forbids gaps between log indexes. Wrappers of a log store must forward this.
func IsMonotonic(s hraft.LogStore) bool {
	m, ok := s.(hraft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

func (s *watchedLogStore) FirstIndex() (uint64, error) {
	slot := s.watchdog.begin(opReadLog)
	i, err := s.LogStore.FirstIndex()
	return i, s.watchdog.check(slot, opReadLog, err)
}

func (s *watchedLogStore) LastIndex() (uint64, error) {
	slot := s.watchdog.begin(opReadLog)
	i, err := s.LogStore.LastIndex()
	return i, s.watchdog.check(slot, opReadLog, err)
}

func (s *watchedLogStore) GetLog(index uint64, log *hraft.Log) error {
	slot := s.watchdog.begin(opReadLog)
	return s.watchdog.checkExcept(slot, opReadLog, s.LogStore.GetLog(index, log), hraft.ErrLogNotFound)
}

func (s *watchedLogStore) StoreLog(log *hraft.Log) error { return s.StoreLogs([]*hraft.Log{log}) }

func (s *watchedLogStore) StoreLogs(logs []*hraft.Log) error {
	slot := s.watchdog.begin(opStoreLog)
	return s.watchdog.check(slot, opStoreLog, s.LogStore.StoreLogs(logs))
}

func (s *watchedLogStore) DeleteRange(first, last uint64) error {
	slot := s.watchdog.begin(opDeleteLog)
	return s.watchdog.check(slot, opDeleteLog, s.LogStore.DeleteRange(first, last))
}

type watchedStableStore struct {
	hraft.StableStore

	watchdog *watchdog
}

func (s *watchedStableStore) Set(key, val []byte) error {
	slot := s.watchdog.begin(opStoreVote)
	return s.watchdog.check(slot, opStoreVote, s.StableStore.Set(key, val))
}

func (s *watchedStableStore) SetUint64(key []byte, val uint64) error {
	slot := s.watchdog.begin(opStoreVote)
	return s.watchdog.check(slot, opStoreVote, s.StableStore.SetUint64(key, val))
}

func (s *watchedStableStore) Get(key []byte) ([]byte, error) {
	slot := s.watchdog.begin(opReadVote)
	val, err := s.StableStore.Get(key)
	return val, s.watchdog.checkExcept(slot, opReadVote, err, errKeyNotFound)
}

func (s *watchedStableStore) GetUint64(key []byte) (uint64, error) {
	slot := s.watchdog.begin(opReadVote)
	val, err := s.StableStore.GetUint64(key)
	return val, s.watchdog.checkExcept(slot, opReadVote, err, errKeyNotFound)
}

type watchedSnapshotStore struct {
	hraft.SnapshotStore

	watchdog *watchdog

	// syncSnapshot flushes a partly written snapshot to disk, so that closing a large snapshot does
	// not become one long operation. It may be nil.
	syncSnapshot func(id string) error
}

func (s *watchedSnapshotStore) List() ([]*hraft.SnapshotMeta, error) {
	slot := s.watchdog.begin(opListSnapshots)
	list, err := s.SnapshotStore.List()
	return list, s.watchdog.check(slot, opListSnapshots, err)
}

func (s *watchedSnapshotStore) Open(id string) (*hraft.SnapshotMeta, io.ReadCloser, error) {
	slot := s.watchdog.begin(opOpenSnapshot)
	meta, r, err := s.SnapshotStore.Open(id)
	// The snapshot does not exist if a newer one has replaced it.
	if err := s.watchdog.checkExcept(slot, opOpenSnapshot, err, fs.ErrNotExist); err != nil {
		return nil, nil, err
	}
	return meta, &watchedReader{r, s.watchdog}, nil
}

func (s *watchedSnapshotStore) Create(version hraft.SnapshotVersion, index, term uint64, configuration hraft.Configuration,
	configurationIndex uint64, trans hraft.Transport,
) (hraft.SnapshotSink, error) {
	slot := s.watchdog.begin(opCreateSnapshot)
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err := s.watchdog.check(slot, opCreateSnapshot, err); err != nil {
		return nil, err
	}
	return &watchedSink{SnapshotSink: sink, watchdog: s.watchdog, syncSnapshot: s.syncSnapshot}, nil
}

type watchedReader struct {
	io.ReadCloser

	watchdog *watchdog
}

func (r *watchedReader) Read(b []byte) (int, error) {
	slot := r.watchdog.begin(opReadSnapshot)
	n, err := r.ReadCloser.Read(b)
	if errors.Is(err, io.EOF) {
		r.watchdog.end(slot)
		return n, io.EOF
	}
	return n, r.watchdog.check(slot, opReadSnapshot, err)
}

// snapshotSyncBytes is the number of snapshot bytes written between two flushes.
const snapshotSyncBytes = 8 << 20

type watchedSink struct {
	hraft.SnapshotSink

	watchdog     *watchdog
	syncSnapshot func(id string) error
	dirty        int
}

func (s *watchedSink) Write(b []byte) (int, error) {
	slot := s.watchdog.begin(opWriteSnapshot)
	n, err := s.SnapshotSink.Write(b)
	s.dirty += n
	if err == nil && s.dirty >= snapshotSyncBytes && s.syncSnapshot != nil {
		s.dirty = 0
		err = s.syncSnapshot(s.ID())
	}
	return n, s.watchdog.check(slot, opWriteSnapshot, err)
}

func (s *watchedSink) Close() error {
	slot := s.watchdog.begin(opCloseSnapshot)
	return s.watchdog.check(slot, opCloseSnapshot, s.SnapshotSink.Close())
}

func (s *watchedSink) Cancel() error {
	slot := s.watchdog.begin(opCloseSnapshot)
	return s.watchdog.check(slot, opCloseSnapshot, s.SnapshotSink.Cancel())
}
