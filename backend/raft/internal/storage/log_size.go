package storage

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
)

// hashicorp/raft counts entries to decide when to take a snapshot and how much of the log to keep.
// In belfry an entry is a whole batch, which can take a hundred bytes or a million, so these limits
// are in bytes instead.

const (
	defaultSnapshotThreshold = 64 << 20 // log growth that triggers a snapshot; raised to the last snapshot's size
	defaultTrailingBytes     = 32 << 20 // log kept after a snapshot, for followers that lag slightly
	minTrailingEntries       = 64       // minimum number of entries kept after a snapshot

	ampleRoom = 1 << 30 // with less room on the disk, the limits above shrink in proportion
)

// A logSizeTracker records the size of each log entry. It is safe for concurrent use.
type logSizeTracker struct {
	threshold, trailingBytes int64         // set before use
	checkInterval            time.Duration // how often to check whether a snapshot is due; set before use

	background atomic.Bool  // RunCompaction is taking a snapshot, which nothing waits for
	recorded   atomic.Int64 // bytes of all entries so far, including deleted ones

	mu                 sync.Mutex
	first              uint64   // index of sizes[0]
	sizes              []uint32 // entry sizes in bytes; 0 for a missing entry
	bytesSinceSnapshot int64    // sum of the sizes after snapshotIndex
	snapshotIndex      uint64   // index of the last snapshot
	snapshotSize       int64
	room               int64  // on the disk; 0 if unknown
	snapshotHook       func() // called after each snapshot, before the log is truncated
}

func newLogSizeTracker() *logSizeTracker {
	return &logSizeTracker{threshold: defaultSnapshotThreshold, trailingBytes: defaultTrailingBytes, checkInterval: time.Second}
}

// fitInto sets the bytes that the log and the snapshots can take on the disk.
func (t *logSizeTracker) fitInto(room int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.room = room
}

// scaled reduces a limit if the disk is small. The caller must hold t.mu.
func (t *logSizeTracker) scaled(limit int64) int64 {
	if t.room == 0 || t.room >= ampleRoom {
		return limit
	}
	return limit * t.room / ampleRoom
}

// recordEntry records the size of an entry. Indexes normally ascend, with a gap after a snapshot
// was installed from the leader.
func (t *logSizeTracker) recordEntry(index uint64, size int64) {
	t.recorded.Add(size)
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.sizes) > 0 && index < t.first {
		t.clear()
	}
	if len(t.sizes) == 0 {
		t.first = index
	}
	at := index - t.first
	if at > uint64(len(t.sizes))+maxTrackedGap { // a snapshot covers the entries before such a gap
		t.clear()
		t.first, at = index, 0
	}
	for uint64(len(t.sizes)) <= at {
		t.sizes = append(t.sizes, 0)
	}
	t.add(at, -int64(t.sizes[at]))
	t.sizes[at] = uint32(min(size, 1<<32-1))
	t.add(at, int64(t.sizes[at]))
}

// maxTrackedGap is the largest gap in the log that is tracked entry by entry.
const maxTrackedGap = 1 << 16

func (t *logSizeTracker) add(at uint64, n int64) {
	if t.first+at > t.snapshotIndex {
		t.bytesSinceSnapshot += n
	}
}

func (t *logSizeTracker) clear() {
	t.sizes, t.bytesSinceSnapshot = t.sizes[:0], 0
}

// recordDelete records the deletion of the entries from first to last. Raft deletes the oldest
// entries after a snapshot, and the newest entries when they conflict with a new leader's log.
func (t *logSizeTracker) recordDelete(first, last uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	end := t.first + uint64(len(t.sizes)) // exclusive
	if len(t.sizes) == 0 || last < max(first, t.first) || first >= end {
		return
	}
	from, to := max(first, t.first)-t.first, min(last+1, end)-t.first
	for at := from; at < to; at++ {
		t.add(at, -int64(t.sizes[at]))
		t.sizes[at] = 0
	}
	if to == uint64(len(t.sizes)) {
		t.sizes = t.sizes[:from]
	}
	if from == 0 && to <= uint64(len(t.sizes)) {
		t.sizes = t.sizes[to:] // a later append frees the old array
		t.first += to
	}
}

// recordSnapshot records the index and the size of a new snapshot.
func (t *logSizeTracker) recordSnapshot(index uint64, size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.snapshotIndex, t.snapshotSize, t.bytesSinceSnapshot = index, size, 0
	for at, n := range t.sizes {
		t.add(uint64(at), int64(n))
	}
}

// nextStored returns the index of the first stored entry after index. If there is none, it returns
// an index past the end of the log.
func (t *logSizeTracker) nextStored(index uint64) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	end := t.first + uint64(len(t.sizes))
	for index++; index < end; index++ {
		if index < t.first {
			index = t.first
		}
		if t.sizes[index-t.first] != 0 {
			break
		}
	}
	return index
}

// snapshotDue reports whether the log has grown enough for a snapshot.
func (t *logSizeTracker) snapshotDue() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytesSinceSnapshot > t.thresholdLocked()
}

// currentThreshold returns the log growth in bytes that triggers the next snapshot.
func (t *logSizeTracker) currentThreshold() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.thresholdLocked()
}

func (t *logSizeTracker) thresholdLocked() int64 { return max(t.scaled(t.threshold), t.snapshotSize) }

// sinceSnapshot returns the number of bytes logged since the last snapshot.
func (t *logSizeTracker) sinceSnapshot() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytesSinceSnapshot
}

// trailingEntries returns the value for Raft's TrailingLogs setting that keeps at most
// trailingBytes of the log before the snapshot. The result is at least minTrailingEntries.
func (t *logSizeTracker) trailingEntries() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	var sum int64
	var n int64
	for at, size := range slices.Backward(t.sizes) {
		// Entries after the snapshot are always kept, so they do not count towards the limit.
		if t.first+uint64(at) <= t.snapshotIndex {
			if sum += int64(size); sum > t.scaled(t.trailingBytes) {
				break
			}
		}
		n++
	}
	return uint64(max(n, t.scaled(minTrailingEntries)))
}

// onSnapshot sets the function to call after each snapshot. A nil function removes the hook.
func (t *logSizeTracker) onSnapshot(fn func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.snapshotHook = fn
}

func (t *logSizeTracker) runSnapshotHook() {
	t.mu.Lock()
	fn := t.snapshotHook
	t.mu.Unlock()
	if fn != nil {
		fn()
	}
}

// sizedLogStore reports stored and deleted entries to a logSizeTracker.
type sizedLogStore struct {
	hraft.LogStore

	logSize *logSizeTracker
}

// IsMonotonic implements [hraft.MonotonicLogStore].
func (s *sizedLogStore) IsMonotonic() bool { return IsMonotonic(s.LogStore) }

func (s *sizedLogStore) StoreLog(log *hraft.Log) error { return s.StoreLogs([]*hraft.Log{log}) }

func (s *sizedLogStore) StoreLogs(logs []*hraft.Log) error {
	if err := s.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	for _, log := range logs {
		s.logSize.recordEntry(log.Index, codec.EntrySize(log))
	}
	return nil
}

// sizedSnapshotStore reports completed snapshots to a logSizeTracker.
type sizedSnapshotStore struct {
	hraft.SnapshotStore

	logSize *logSizeTracker
}

func (s *sizedSnapshotStore) Create(version hraft.SnapshotVersion, index, term uint64, configuration hraft.Configuration,
	configurationIndex uint64, trans hraft.Transport,
) (hraft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return &sizedSink{SnapshotSink: sink, logSize: s.logSize, index: index, resumed: time.Now()}, nil
}

type sizedSink struct {
	hraft.SnapshotSink

	logSize *logSizeTracker
	index   uint64
	size    int64
	resumed time.Time // when the last pause ended
}

// A background snapshot pauses after each snapshotBurst of work, so that it uses a quarter of the
// time. At full speed, it takes CPU time and disk bandwidth away from commits.
const (
	snapshotBurst    = 20 * time.Millisecond
	maxSnapshotPause = 250 * time.Millisecond
)

func (s *sizedSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	s.size += int64(n)
	if worked := time.Since(s.resumed); worked >= snapshotBurst && s.size > snapshotSyncBytes && s.logSize.background.Load() {
		time.Sleep(min(3*worked, maxSnapshotPause))
		s.resumed = time.Now()
	}
	return n, err
}

// Close completes the snapshot and runs the snapshot hook. Raft truncates the log right afterwards.
func (s *sizedSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	s.logSize.recordSnapshot(s.index, s.size)
	s.logSize.runSnapshotHook()
	return nil
}
