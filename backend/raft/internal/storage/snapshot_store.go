package storage

import (
	"errors"
	"log/slog"
	"path/filepath"
	"strings"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/base/fsync"
)

func (d *Disk) openSnapshots() error {
	slot := d.watchdog.begin(opListSnapshots)
	defer d.watchdog.end(slot)
	dir := filepath.Join(d.dir, snapshotsName)
	store, err := hraft.NewFileSnapshotStore(d.dir, retainedSnapshots, slogWriter{d.log})
	if err != nil {
		return diskError(dir, err)
	}
	watched := &watchedSnapshotStore{SnapshotStore: syncedSnapshotStore{store, dir}, watchdog: d.watchdog, syncSnapshot: func(id string) error {
		return fsync.File(filepath.Join(dir, id+snapshotTempSuffix, "state.bin"))
	}}
	d.snapshotStore = &sizedSnapshotStore{watched, d.logSize}
	return nil
}

// A syncedSnapshotStore syncs the directory of each new snapshot. hashicorp/raft syncs the
// snapshot's files and the parent directory, but not the directory that contains the files.
type syncedSnapshotStore struct {
	hraft.SnapshotStore

	dir string // parent of the snapshots' directories
}

func (s syncedSnapshotStore) Create(version hraft.SnapshotVersion, index, term uint64, configuration hraft.Configuration,
	configurationIndex uint64, trans hraft.Transport,
) (hraft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	if err := fsync.Dir(filepath.Join(s.dir, sink.ID()+snapshotTempSuffix)); err != nil { // Create has created both files
		return nil, errors.Join(err, sink.Cancel())
	}
	return sink, nil
}

// slogWriter forwards the snapshot store's log output to slog.
type slogWriter struct{ log *slog.Logger }

func (l slogWriter) Write(b []byte) (int, error) {
	l.log.Debug("raft snapshot store", slog.String("line", strings.TrimSpace(string(b))))
	return len(b), nil
}

// SnapshotStore returns the store for snapshots.
func (d *Disk) SnapshotStore() hraft.SnapshotStore {
	store := d.snapshotStore
	if d.memory != nil {
		store = &sizedSnapshotStore{memorySnapshotStore{d.memory.handle()}, d.logSize}
	}
	return supersedingSnapshotStore{store, d.LogStore()}
}
