package storage

import (
	"log/slog"
	"path/filepath"
	"strings"

	hraft "github.com/hashicorp/raft"
)

func (d *Disk) openSnapshots() error {
	slot := d.watchdog.begin(opListSnapshots)
	defer d.watchdog.end(slot)
	dir := filepath.Join(d.dir, snapshotsName)
	store, err := hraft.NewFileSnapshotStore(d.dir, retainedSnapshots, slogWriter{d.log})
	if err != nil {
		return diskError(dir, err)
	}
	watched := &watchedSnapshotStore{SnapshotStore: store, watchdog: d.watchdog, syncSnapshot: func(id string) error {
		return syncFile(filepath.Join(dir, id+".tmp", "state.bin"))
	}}
	d.snapshotStore = &sizedSnapshotStore{watched, d.logSize}
	return nil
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
