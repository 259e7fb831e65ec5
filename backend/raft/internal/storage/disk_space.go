package storage

import (
	"io/fs"
	"path/filepath"
	"sync/atomic"
)

// A diskSpace caches the figures of a file system, in bytes. Readers use the cached values, because
// the system calls may block forever on a hung disk.
type diskSpace struct {
	size, free atomic.Int64
	room       atomic.Int64 // the free space and the space that the log and the snapshots take
}

// measure updates the cached values. They stay 0 if they are unavailable or if dir is empty.
func (s *diskSpace) measure(dir string) {
	if dir == "" {
		return
	}
	size, free := statDiskSpace(dir)
	if size == 0 {
		return
	}
	s.room.Store(free + usage(filepath.Join(dir, dbName)) + usage(filepath.Join(dir, snapshotsName)))
	s.free.Store(free)
	s.size.Store(size) // last, because it shows that the others are known
}

// usage returns the bytes that a file or a directory tree takes on disk.
func usage(root string) (bytes int64) {
	_ = filepath.WalkDir(root, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // an old snapshot can vanish during the walk
		}
		if info, err := entry.Info(); err == nil {
			bytes += allocatedBytes(info)
		}
		return nil
	})
	return bytes
}
