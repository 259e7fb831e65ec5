package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	hraft "github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// openDB checks raft.db, records the sizes of its entries, and then opens it with bbolt.
func (d *Disk) openDB() error {
	name := filepath.Join(d.dir, dbName)
	err := d.checkDB(name)
	if err != nil && d.member.Cluster == "" && (errors.Is(err, errDBCorrupt) || errors.Is(err, errDBMissing)) {
		// A member without a cluster has never voted or accepted an entry, so the file can be
		// recreated. A corrupt file here is left over from a power failure during its creation.
		if err = os.Remove(name); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err != nil {
		return diskError(name, err)
	}
	slot := d.watchdog.begin(opOpen)
	defer d.watchdog.end(slot)
	d.db, err = raftboltdb.New(raftboltdb.Options{Path: name, BoltOptions: &bbolt.Options{
		Timeout: lockTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
	}})
	if err != nil {
		return diskError(name, err)
	}
	logs := &watchedLogStore{checksumLogStore{d.db}, d.watchdog}
	d.logStore = &sizedLogStore{&cachedLogStore{LogStore: logs}, d.logSize}
	d.stableStore = &voteStore{StableStore: &watchedStableStore{checksumStableStore{d.db}, d.watchdog}}
	return nil
}

// checkDB checks the pages and the keys of raft.db, and records the sizes of the log entries.
func (d *Disk) checkDB(name string) error {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return errDBMissing
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // opened read-only
	info, err := f.Stat()
	if err != nil {
		return err
	}
	unknown := ""
	err = checkPages(watchedFile{f, d.watchdog}, info.Size(), func(bucket, key []byte, size int) {
		switch {
		case string(bucket) == "logs" && len(key) == 8:
			d.logSize.recordEntry(binary.BigEndian.Uint64(key), int64(size))
		case string(bucket) != "conf" || !slices.Contains(stableKeys(), string(key)):
			unknown = fmt.Sprintf("%s/%s", bucket, key)
		}
	})
	if err == nil && unknown != "" { // a corrupt key name would hide a stored vote
		err = fmt.Errorf("%w: unexpected key %q", errDBCorrupt, unknown)
	}
	return err
}

// LogStore returns the store for the Raft log. For an in-memory disk, the store is valid until the
// next Close.
func (d *Disk) LogStore() hraft.LogStore {
	if d.memory != nil {
		return &sizedLogStore{memoryLogStore{d.memory.handle()}, d.logSize}
	}
	return d.logStore
}

// StableStore returns the store for the current term and vote.
func (d *Disk) StableStore() hraft.StableStore {
	if d.memory != nil {
		return memoryStableStore{d.memory.handle()}
	}
	return d.stableStore
}
