package storage

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	hraft "github.com/hashicorp/raft"
)

// This file verifies the log and the snapshots before Raft starts. Raft would panic on a missing
// log entry, and would silently fall back to an older snapshot if the newest one were corrupt.

// A storedSnapshot describes one snapshot in the snapshots directory.
type storedSnapshot struct {
	name        string
	term, index uint64 // parsed from the name, so they are known even for a corrupt snapshot
	meta        hraft.SnapshotMeta
	err         error // reason why the snapshot is unusable
}

const snapshotTempSuffix = ".tmp" // marks an unfinished snapshot

// checkState verifies that an intact snapshot and the log together form a complete state. If they
// do, it discards the entries that the snapshot supersedes, and quarantines any newer snapshots that
// are corrupt.
func (d *Disk) checkState() error {
	dir := filepath.Join(d.dir, snapshotsName)
	snapshots, err := d.readSnapshots(dir)
	if err != nil {
		return diskError(dir, err)
	}
	var base hraft.SnapshotMeta
	var corrupt []storedSnapshot
	for _, s := range snapshots {
		if s.err == nil {
			base = s.meta
			break
		}
		corrupt = append(corrupt, s)
	}
	last, err := d.checkLog(base.Index)
	if err != nil {
		if len(corrupt) > 0 {
			err = fmt.Errorf("%w: cannot restore the state from snapshot %s (%w) or from the log alone (%w)", errNoUsableSnapshot, corrupt[0].name, corrupt[0].err, err)
			return diskError(dir, err)
		}
		return diskError(filepath.Join(d.dir, dbName), err)
	}
	for _, s := range corrupt {
		if s.index > max(base.Index, last) {
			return diskError(filepath.Join(dir, s.name), fmt.Errorf("%w: %w", errNoUsableSnapshot, s.err))
		}
	}
	d.logSize.recordSnapshot(base.Index, base.Size)
	if err := discardStaleLog(d.logStore, base.Index, base.Term); err != nil {
		return diskError(filepath.Join(d.dir, dbName), err)
	}
	return d.quarantineSnapshots(dir, corrupt)
}

// readSnapshots deletes unfinished snapshots and verifies the others, newest first. It returns them
// up to and including the first intact snapshot.
func (d *Disk) readSnapshots(dir string) ([]storedSnapshot, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var all []storedSnapshot
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), snapshotTempSuffix) {
			if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
				return nil, err
			}
			continue
		}
		if s, ok := parseSnapshotName(e.Name()); ok {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b storedSnapshot) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), strings.Compare(b.name, a.name))
	})
	for i := range all {
		all[i].meta, all[i].err = d.readSnapshot(filepath.Join(dir, all[i].name))
		if all[i].err == nil {
			return all[:i+1], nil
		}
	}
	return all, nil
}

// parseSnapshotName parses the name format of hashicorp/raft, "TERM-INDEX-MILLISECONDS".
func parseSnapshotName(name string) (storedSnapshot, bool) {
	parts := strings.Split(name, "-")
	if len(parts) != 3 {
		return storedSnapshot{}, false
	}
	term, err := strconv.ParseUint(parts[0], 10, 64)
	if err != nil {
		return storedSnapshot{}, false
	}
	index, err := strconv.ParseUint(parts[1], 10, 64)
	return storedSnapshot{name: name, term: term, index: index}, err == nil
}

// readSnapshot reads a whole snapshot, verifies its CRC-64 and returns its metadata.
func (d *Disk) readSnapshot(dir string) (hraft.SnapshotMeta, error) {
	var meta struct {
		hraft.SnapshotMeta

		CRC []byte
	}
	b, err := os.ReadFile(filepath.Join(dir, "meta.json"))
	if err != nil {
		return meta.SnapshotMeta, err
	}
	if err := json.Unmarshal(b, &meta); err != nil { //nolint:musttag // hashicorp/raft writes the file without tags
		return meta.SnapshotMeta, fmt.Errorf("meta.json: %w", err)
	}
	f, err := os.Open(filepath.Join(dir, "state.bin"))
	if err != nil {
		return meta.SnapshotMeta, err
	}
	defer func() { _ = f.Close() }() // opened read-only
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	if _, err := io.CopyBuffer(sum, io.NewSectionReader(watchedFile{f, d.watchdog}, 0, 1<<62), make([]byte, 1<<20)); err != nil {
		return meta.SnapshotMeta, fmt.Errorf("state.bin: %w", err)
	}
	if !bytes.Equal(sum.Sum(nil), meta.CRC) {
		return meta.SnapshotMeta, fmt.Errorf("state.bin is corrupt: %w", errChecksum)
	}
	return meta.SnapshotMeta, nil
}

// checkLog verifies every log entry, the term and the vote. The entries after the snapshot index
// must have no gaps. It returns the index of the last entry.
func (d *Disk) checkLog(snapshot uint64) (last uint64, err error) {
	slot := d.watchdog.begin(opOpen)
	first, err := d.db.FirstIndex()
	if err == nil {
		last, err = d.db.LastIndex()
	}
	d.watchdog.end(slot)
	if err != nil {
		return 0, err
	}
	if first > snapshot+1 {
		return 0, fmt.Errorf("%w: the log begins at entry %d, but the latest intact snapshot ends at entry %d", errNoUsableSnapshot, first, snapshot)
	}
	logs := checksumLogStore{d.db}
	var log hraft.Log
	for i := max(first, 1); i <= last; i++ {
		slot := d.watchdog.begin(opOpen)
		err := logs.GetLog(i, &log)
		d.watchdog.end(slot)
		if errors.Is(err, hraft.ErrLogNotFound) {
			if i > snapshot {
				return 0, fmt.Errorf("%w: log entry %d is missing", errDBCorrupt, i)
			}
			// A stored log can have a gap before a snapshot that was installed from the leader.
			i = d.logSize.nextStored(i) - 1
			continue
		}
		if err != nil {
			return 0, fmt.Errorf("%w: %w", errDBCorrupt, err)
		}
	}
	return last, d.checkVote(max(last, snapshot))
}

// checkVote verifies the values in the stable store. If there is a log, the current term must be
// present.
func (d *Disk) checkVote(last uint64) error {
	slot := d.watchdog.begin(opOpen)
	defer d.watchdog.end(slot)
	stable := checksumStableStore{d.db}
	for _, key := range stableKeys() {
		_, err := stable.Get([]byte(key))
		absent := errors.Is(err, errKeyNotFound)
		if err != nil && !absent {
			return fmt.Errorf("%w: %w", errDBCorrupt, err)
		}
		if absent && last > 0 && key == keyTerm {
			return fmt.Errorf("%w: the log exists but the current term is missing", errDBCorrupt)
		}
	}
	return nil
}

// undoPartialBootstrap lets a member bootstrap again if it crashed between the two writes of its
// bootstrap. hashicorp/raft stores term 1 and then the first entry, and refuses to bootstrap once it
// has a term. No other member can have seen term 1, because the first election is for term 2.
func (d *Disk) undoPartialBootstrap() error {
	term, err := d.stableStore.GetUint64([]byte(keyTerm))
	if err != nil && !errors.Is(err, errKeyNotFound) {
		return diskError(d.dir, err)
	}
	if term != 1 {
		return nil
	}
	last, err := d.logStore.LastIndex()
	if err == nil && last == 0 {
		err = d.stableStore.SetUint64([]byte(keyTerm), 0)
	}
	if err != nil {
		return diskError(d.dir, err)
	}
	return nil
}

// quarantineSnapshots moves corrupt snapshots out of the snapshots directory. Raft then ignores
// them, but an operator can still inspect them.
func (d *Disk) quarantineSnapshots(dir string, corrupt []storedSnapshot) error {
	for _, s := range corrupt {
		to := filepath.Join(d.dir, "damaged-"+s.name)
		d.log.Warn("moved a corrupt snapshot aside; the state is restored from an older snapshot and the log",
			slog.String("snapshot", filepath.Join(dir, s.name)), slog.String("to", to), slog.Any("error", s.err))
		if err := os.Rename(filepath.Join(dir, s.name), to); err != nil {
			return diskError(dir, err)
		}
	}
	return nil
}
