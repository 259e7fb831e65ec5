package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/fsync"
)

// A data directory contains:
//
//	member.json   the member's identity (member.go)
//	lock          locked by the process that uses the directory
//	raft.db       log, term and vote, in bbolt (log_store.go, bolt_check.go, checksum.go, vote.go)
//	snapshots/    the two latest snapshots
const (
	dbName            = "raft.db"
	snapshotsName     = "snapshots"
	lockName          = "lock"
	retainedSnapshots = 2
	lockTimeout       = time.Second // an exiting process may need a moment to release its locks
)

// A Disk holds a member's durable state. A watchdog monitors all of Raft's operations on it (see
// watchdog.go).
type Disk struct {
	dir string // empty for an in-memory disk
	log *slog.Logger

	updateMu   sync.Mutex // serializes updates of member, including the disk write
	mu         sync.Mutex // guards member
	member     member
	saveMember func(member) error // writes member durably

	lock     *os.File
	db       *raftboltdb.BoltStore
	watchdog *watchdog
	logSize  *logSizeTracker
	memory   *memoryBackend // nil unless the disk is in memory
	space    diskSpace

	closeOnce sync.Once
	closeErr  error

	logStore      hraft.LogStore
	stableStore   hraft.StableStore
	snapshotStore hraft.SnapshotStore
}

// Open opens a data directory, creating it if necessary. Its errors match [core.ErrRefused] and
// include a remedy.
//
// If a disk operation fails or takes longer than limit, the Disk calls fatal once, on a separate
// goroutine. This applies from the start of Open until the Disk is closed.
func Open(dir string, limit time.Duration, fatal func(error), log *slog.Logger) (*Disk, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, diskError(dir, err)
	}
	d := newDisk(dir, limit, fatal, log)
	if err := d.open(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	if d.member.Recovering != "" {
		return nil, errors.Join(fmt.Errorf("%w: the recovery of the directory %s was interrupted; run the recovery again",
			core.ErrRefused, dir), d.Close())
	}
	return d, nil
}

// newDisk returns a Disk that is not open yet.
func newDisk(dir string, limit time.Duration, fatal func(error), log *slog.Logger) *Disk {
	d := &Disk{dir: dir, log: log, logSize: newLogSizeTracker(), watchdog: newWatchdog(dir, limit, fatal)}
	d.saveMember = func(m member) error {
		slot := d.watchdog.begin(opMember)
		return d.watchdog.check(slot, opMember, writeMember(dir, m))
	}
	return d
}

// open locks, opens and checks the directory. Unlike Open, it accepts an interrupted recovery, so
// that the recovery can be repeated.
func (d *Disk) open() (err error) {
	defer func() {
		if p := recover(); p != nil { // bbolt panics on a corrupt page
			err = diskError(filepath.Join(d.dir, dbName), fmt.Errorf("%w: %v", errDBCorrupt, p))
		}
	}()
	if err := d.lockAndLoadMember(); err != nil {
		return err
	}
	if err := d.openDB(); err != nil {
		return err
	}
	if err := d.openSnapshots(); err != nil {
		return err
	}
	if err := d.syncDir(); err != nil {
		return err
	}
	if err := d.checkState(); err != nil {
		return err
	}
	return d.undoPartialBootstrap()
}

// syncDir makes the directory entries of raft.db and the snapshots directory durable.
func (d *Disk) syncDir() error {
	slot := d.watchdog.begin(opOpen)
	defer d.watchdog.end(slot)
	if err := fsync.Dir(d.dir); err != nil {
		return diskError(d.dir, err)
	}
	return nil
}

// lockAndLoadMember creates and locks the directory, and loads or creates the member's identity.
func (d *Disk) lockAndLoadMember() error {
	if err := d.openLock(); err != nil {
		return err
	}
	// The watchdog does not time this call, because it waits for another process and not for the
	// disk.
	if err := lockFile(d.lock, lockTimeout); err != nil {
		return diskError(d.lock.Name(), err)
	}
	slot := d.watchdog.begin(opMember)
	defer d.watchdog.end(slot)
	m, err := readMember(d.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return d.createMember()
	}
	if err != nil {
		return diskError(filepath.Join(d.dir, memberName), err)
	}
	d.member = m
	return nil
}

func (d *Disk) openLock() error {
	slot := d.watchdog.begin(opMember)
	defer d.watchdog.end(slot)
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return diskError(d.dir, err)
	}
	name := filepath.Join(d.dir, lockName)
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return diskError(name, err)
	}
	d.lock = f
	return nil
}

// createMember creates an identity for a directory without member.json. It fails if the directory
// already has Raft state, because the member could vote a second time under a new identity.
func (d *Disk) createMember() error {
	for _, name := range []string{dbName, snapshotsName} {
		present, err := exists(filepath.Join(d.dir, name))
		if err != nil {
			return diskError(filepath.Join(d.dir, name), err)
		}
		if present {
			return diskError(filepath.Join(d.dir, memberName), errMemberMissing)
		}
	}
	if err := fsync.Parents(d.dir); err != nil {
		return diskError(d.dir, err)
	}
	m := newMember(time.Now())
	if err := writeMember(d.dir, m); err != nil {
		return diskError(d.dir, err)
	}
	d.member = m
	return nil
}

var (
	errMemberMissing    = errors.New("the file is missing, but the directory contains Raft state")
	errDBMissing        = errors.New("the file is missing, but the member belongs to a cluster")
	errNoUsableSnapshot = errors.New("compaction removed older log entries, and no intact snapshot covers those entries")
)

// ErrInUse means that another process has locked the data directory. It is returned together with
// [core.ErrRefused].
var ErrInUse = errors.New("another process is using the directory")

// A watchedFile is a file whose reads are timed by the watchdog.
type watchedFile struct {
	io.ReaderAt

	watchdog *watchdog
}

func (f watchedFile) ReadAt(b []byte, off int64) (int, error) {
	slot := f.watchdog.begin(opOpen)
	defer f.watchdog.end(slot)
	return f.ReaderAt.ReadAt(b, off)
}

// LogBytes returns the number of bytes logged since the last snapshot.
func (d *Disk) LogBytes() int64 { return d.logSize.sinceSnapshot() }

// SnapshotThreshold returns the number of bytes logged since the last snapshot above which the next one is due.
func (d *Disk) SnapshotThreshold() int64 { return d.logSize.currentThreshold() }

// Capacity returns the size of the file system and its free space in bytes, as last measured. Both are 0 if unknown.
func (d *Disk) Capacity() (size, free int64) { return d.space.size.Load(), d.space.free.Load() }

// Room returns the bytes that the log and the snapshots could take in total, as last measured. It is 0 if unknown.
func (d *Disk) Room() int64 { return d.space.room.Load() }

// Close closes the database and unlocks the directory. Raft must be shut down first. Repeated calls
// return the same result. Close may block forever if the disk hangs. An in-memory disk can be
// reused after Close.
func (d *Disk) Close() error {
	if d.memory != nil {
		d.memory.generation.Add(1)
		return nil
	}
	d.closeOnce.Do(func() { d.closeErr = d.release() })
	return d.closeErr
}

func (d *Disk) release() error {
	var err error
	if d.db != nil {
		slot := d.watchdog.begin(opClose)
		err = d.db.Close()
		d.watchdog.end(slot)
	}
	d.watchdog.close()
	if d.lock != nil {
		err = errors.Join(err, d.lock.Close())
	}
	if err != nil {
		return fmt.Errorf("close %s: %w", d.dir, err)
	}
	return nil
}
