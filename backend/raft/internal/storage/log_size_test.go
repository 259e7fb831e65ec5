package storage

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// logBytes reads all entries of d and returns their total size and their number.
func logBytes(t *testing.T, d *Disk) (total int64, entries int) {
	t.Helper()
	first, err := d.LogStore().FirstIndex()
	if err != nil {
		t.Fatal(err)
	}
	last, err := d.LogStore().LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	for i := first; i <= last && i > 0; i++ {
		var log hraft.Log
		if err := d.LogStore().GetLog(i, &log); err == nil {
			total += codec.EntrySize(&log)
			entries++
		}
	}
	return total, entries
}

// Under load, compaction keeps the log within its size limit. The simulated clock stands still
// during file I/O, so the result does not depend on the speed of the disk.
func TestCompactionUnderLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := mustOpen(t, t.TempDir())
		d.logSize.threshold, d.logSize.trailingBytes, d.logSize.checkInterval = 1<<20, 512<<10, 5*time.Millisecond
		compactUnderLoad(t, d)
	})
}

func TestCompactionUnderLoadInMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := NewMemory("m1")
		d.logSize.threshold, d.logSize.trailingBytes, d.logSize.checkInterval = 1<<20, 512<<10, 5*time.Millisecond
		compactUnderLoad(t, d)
	})
}

func compactUnderLoad(t *testing.T, d *Disk) {
	t.Helper()
	m := &countingFSM{}
	s := startSingleNode(t, d, "a:1", m)
	ctx, cancel := context.WithCancel(t.Context())
	var compactor sync.WaitGroup
	compactor.Go(func() { d.RunCompaction(ctx, s.Raft, func() bool { return false }) })
	var peak int64
	for range 60 { // 64 entries of 4 KiB each time, 15 MiB in total
		s.apply(t, 64, 4<<10)
		peak = max(peak, d.LogBytes())
		<-time.After(5 * time.Millisecond) // the check interval, which is much longer in production
	}
	waitfor.Condition(t, "no snapshot is due", func() bool { return !d.logSize.snapshotDue() })
	cancel()
	compactor.Wait()
	s.stop(t) // Raft truncates the log after the snapshot has been recorded; shutdown waits for that
	total, entries := logBytes(t, d)
	if limit := d.logSize.threshold + d.logSize.trailingBytes; total > limit || total < d.logSize.trailingBytes/2 {
		t.Errorf("%d bytes in %d entries are kept, not %d to %d", total, entries, d.logSize.trailingBytes/2, limit)
	}
	if peak > 8*d.logSize.threshold {
		t.Errorf("the log grew to %d bytes between snapshots", peak)
	}
	if count, _ := m.get(); count != 60*64 {
		t.Errorf("%d entries were applied", count)
	}
}

// The entry sizes are restored after a restart.
func TestLogSizeAfterRestart(t *testing.T) {
	dir := t.TempDir()
	d := mustOpen(t, dir)
	s := startSingleNode(t, d, "a:1", &countingFSM{bulk: 1000})
	s.apply(t, 100, 10<<10)
	if err := s.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	s.apply(t, 50, 10<<10)
	s.stop(t)
	before, kept := d.LogBytes(), d.logSize.trailingEntries()
	mustClose(t, d)
	d = mustOpen(t, dir)
	if after := d.LogBytes(); after < before*98/100 || after > before*102/100 {
		t.Errorf("size was %d, is %d", before, after)
	}
	if d.logSize.trailingEntries() != kept || d.logSize.snapshotSize != 1012 {
		t.Errorf("kept was %d, is %d; snapshot has %d bytes", kept, d.logSize.trailingEntries(), d.logSize.snapshotSize)
	}
}

// A large snapshot is not rewritten until the log has grown by the snapshot's size.
func TestLargeSnapshotRaisesThreshold(t *testing.T) {
	tr := newLogSizeTracker()
	tr.threshold = 100
	tr.recordSnapshot(10, 1000)
	tr.recordEntry(11, 500)
	if tr.snapshotDue() {
		t.Error("due after half of the snapshot")
	}
	tr.recordEntry(12, 501)
	if !tr.snapshotDue() {
		t.Error("not due after more than the snapshot")
	}
	tr.recordSnapshot(12, 50)
	if tr.snapshotDue() || tr.sinceSnapshot() != 0 {
		t.Error("due after the snapshot")
	}
}

// trailingEntries counts from the newest entry, as Raft does, and never returns less than
// minTrailingEntries.
func TestTrailingEntries(t *testing.T) {
	tr := newLogSizeTracker()
	tr.trailingBytes = 1000
	for i := uint64(1); i <= 1000; i++ {
		tr.recordEntry(i, 10)
	}
	tr.recordSnapshot(900, 1)
	if n := tr.trailingEntries(); n != 200 {
		t.Errorf("%d entries are kept: 100 after the snapshot, 100 of 10 bytes behind it", n)
	}
	for i := uint64(1001); i <= 1010; i++ {
		tr.recordEntry(i, 500)
	}
	tr.recordSnapshot(1010, 1)
	if n := tr.trailingEntries(); n != minTrailingEntries {
		t.Errorf("%d large entries are kept", n)
	}
}

// A logSizeTracker agrees with a simple map over random operations.
func TestLogSizeModel(t *testing.T) {
	for seed := range uint64(200) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		tr, model := newLogSizeTracker(), map[uint64]int64{}
		first, last, snapshot := uint64(1), uint64(0), uint64(0)
		for range 200 {
			switch rnd.IntN(6) {
			case 0: // take a snapshot and truncate the log
				if last == 0 {
					continue
				}
				snapshot = max(snapshot, last-min(last, rnd.Uint64N(5)))
				tr.recordSnapshot(snapshot, 1)
				upTo := snapshot - min(snapshot, rnd.Uint64N(10))
				for i := range model {
					if i <= upTo {
						delete(model, i)
					}
				}
				tr.recordDelete(first, upTo)
				first = max(first, upTo+1)
			case 1: // delete entries that conflict with a new leader
				if from := last - min(last, rnd.Uint64N(4)); from > snapshot && from <= last {
					tr.recordDelete(from, last)
					for i := from; i <= last; i++ {
						delete(model, i)
					}
					last = from - 1
				}
			case 2: // install a snapshot that is far ahead of the log
				if rnd.IntN(20) == 0 {
					last += rnd.Uint64N(2 * maxTrackedGap)
					snapshot = last
					tr.recordSnapshot(snapshot, 1)
				}
			default:
				last++
				size := 1 + rnd.Int64N(100)
				tr.recordEntry(last, size)
				model[last] = size
			}
			var since int64
			for i, n := range model {
				if i > snapshot {
					since += n
				}
			}
			if got := tr.sinceSnapshot(); got != since {
				t.Fatalf("seed %d: %d bytes since the snapshot, not %d", seed, got, since)
			}
		}
	}
}
