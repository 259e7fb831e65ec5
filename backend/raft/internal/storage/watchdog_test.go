package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// awaitFatal waits for the watchdog to report a fatal error.
func awaitFatal(t *testing.T, fatals <-chan error) error {
	t.Helper()
	return waitfor.Value(t, "the watchdog reports an error", fatals)
}

// The watchdog reports a write that hangs on a frozen file system.
func TestDiskHangs(t *testing.T) {
	cases := []struct {
		name string
		use  func(d *Disk) error
		what string
	}{
		{"append", func(d *Disk) error { return d.LogStore().StoreLog(&hraft.Log{Index: 1, Term: 1}) }, "(appending to the log) on \"raft.db\" in the directory "},
		{"vote", func(d *Disk) error { return d.StableStore().SetUint64([]byte(keyTerm), 7) }, "(storing term and vote) on \"raft.db\" in the directory "},
		{"cluster", func(d *Disk) error { return d.SetCluster("c") }, "(accessing the member identity) on \"member.json\" in the directory "},
		{"snapshot", func(d *Disk) error {
			sink, err := d.SnapshotStore().Create(hraft.SnapshotVersionMax, 1, 1, singleVoterConfig("x", "a:1"), 1, nullTransport())
			if err != nil {
				return err
			}
			return sink.Cancel()
		}, "(creating a snapshot) on \"snapshots\" in the directory "},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			mount := testutil.MountDisk(t, 16)
			fatals := make(chan error, 2)
			d, err := Open(filepath.Join(mount, "data"), waitfor.Limit, func(err error) { fatals <- err }, discardLogger())
			if err != nil {
				t.Fatal(err)
			}
			thaw := testutil.Freeze(t, mount)
			// The short limit applies only from here on, because a busy disk could exceed it in Open.
			d.watchdog.close()
			d.watchdog.start(300 * time.Millisecond)
			done := make(chan error, 1)
			began := time.Now()
			go func() { done <- c.use(d) }()
			err = awaitFatal(t, fatals)
			took := time.Since(began)
			select {
			case err := <-done:
				t.Errorf("the operation came back from a disk that hangs: %v", err)
			default:
			}
			thaw()
			if !strings.Contains(err.Error(), c.what) || !strings.Contains(err.Error(), mount) || !strings.Contains(err.Error(), "has been hanging") {
				t.Errorf("unexpected watchdog error: %v", err)
			}
			if took < 300*time.Millisecond {
				t.Errorf("the watchdog fired after %v", took)
			}
			if err := <-done; err != nil {
				t.Error(err)
			}
			mustClose(t, d)
			if len(fatals) > 0 {
				t.Errorf("the watchdog fired again: %v", <-fatals)
			}
		})
	}
}

// The watchdog also reports a disk that hangs during Open.
func TestDiskHangsAtOpen(t *testing.T) {
	mount := testutil.MountDisk(t, 16)
	thaw := testutil.Freeze(t, mount)
	fatals, done := make(chan error, 1), make(chan error, 1)
	go func() {
		d, err := Open(filepath.Join(mount, "data"), 200*time.Millisecond, func(err error) { fatals <- err }, discardLogger())
		if err == nil {
			err = d.Close()
		}
		done <- err
	}()
	err := awaitFatal(t, fatals)
	thaw()
	if !strings.Contains(err.Error(), "has been hanging") {
		t.Errorf("unexpected watchdog error: %v", err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// fillDisk fills the file system completely and returns the name of the filler file.
func fillDisk(t *testing.T, dir string) (name string) {
	t.Helper()
	name = filepath.Join(dir, "filler")
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for size := 1 << 20; size > 0; size /= 2 {
		for err == nil {
			_, err = f.Write(make([]byte, size))
		}
		if !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		err = nil
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	return name
}

// A full disk is fatal. After space is freed, all acknowledged entries are still there.
func TestDiskFull(t *testing.T) {
	mount := testutil.MountDisk(t, 16)
	fatals := make(chan error, 2)
	dir := filepath.Join(mount, "data")
	d, err := Open(dir, time.Minute, func(err error) { fatals <- err }, discardLogger())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(d.SetCluster("c"), d.StableStore().SetUint64([]byte(keyTerm), 1)); err != nil {
		t.Fatal(err)
	}
	filler, stored := "", uint64(0)
	for err = nil; err == nil; {
		log := &hraft.Log{Index: stored + 1, Term: 1, Data: make([]byte, 8<<10)}
		if err = d.LogStore().StoreLog(log); err == nil {
			stored++
		}
		if stored == 20 {
			filler = fillDisk(t, mount)
		}
		if stored > 16<<10 {
			t.Fatal("the disk never was full")
		}
	}
	if err := awaitFatal(t, fatals); !isDiskFull(err) || !strings.Contains(err.Error(), "enlarge the volume") {
		t.Errorf("unexpected watchdog error: %v", err)
	}
	mustClose(t, d)
	if len(fatals) > 0 {
		t.Errorf("the watchdog fired again: %v", <-fatals)
	}
	assertRefused(t, filepath.Join(mount, "other"), "no space left", "delete nothing", "enlarge the volume")
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	d = mustOpen(t, dir)
	if last, err := d.LogStore().LastIndex(); err != nil || last != stored {
		t.Errorf("last entry is %d (%v), not %d", last, err, stored)
	}
}

// Only the first disk error is reported, and errors caused by closing are ignored.
func TestWatchdogErrors(t *testing.T) {
	var count atomic.Int32
	fatals := make(chan error, 9)
	d, err := Open(t.TempDir(), time.Minute, func(err error) { count.Add(1); fatals <- err }, discardLogger())
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		slot := d.watchdog.begin(opStoreLog)
		if err := d.watchdog.check(slot, opStoreLog, syscall.EIO); err != syscall.EIO { //nolint:errorlint // the error must not be wrapped
			t.Errorf("the error became %v", err)
		}
	}
	if err := awaitFatal(t, fatals); !errors.Is(err, syscall.EIO) || !strings.Contains(err.Error(), "an operation (appending to the log) failed on \"raft.db\" in the directory ") {
		t.Errorf("unexpected watchdog error: %v", err)
	}
	mustClose(t, d)
	if n := count.Load(); n != 1 {
		t.Errorf("the watchdog fired %d times", n)
	}

	d, err = Open(t.TempDir(), time.Minute, func(err error) { t.Errorf("fatal: %v", err) }, discardLogger())
	if err != nil {
		t.Fatal(err)
	}
	if err := d.LogStore().GetLog(5, &hraft.Log{}); !errors.Is(err, hraft.ErrLogNotFound) {
		t.Errorf("absent entry: %v", err)
	}
	if _, err := d.StableStore().Get([]byte("x")); err == nil || err.Error() != "not found" {
		t.Errorf("absent value: %v", err)
	}
	if err := d.db.Close(); err != nil {
		t.Fatal(err)
	}
	if err := d.LogStore().StoreLog(&hraft.Log{Index: 1}); err == nil {
		t.Error("stored in a closed file")
	}
	mustClose(t, d)
}

// Time during which the process was frozen does not count as a disk stall.
func TestWatchdogFrozenPod(t *testing.T) {
	w := &watchdog{dir: "dir", timeout: 10 * time.Second, base: time.Now()}
	l := stallDetector{last: w.base}
	now := w.base
	slot := w.begin(opStoreLog)
	check := func(after time.Duration) error {
		now = now.Add(after)
		return w.checkStalls(&l, now)
	}
	for i := range 5 {
		if err := check(time.Second); err != nil {
			t.Fatalf("look %d: %v", i, err)
		}
	}
	if err := check(time.Hour); err != nil {
		t.Errorf("after an hour of standing still: %v", err)
	}
	for range 20 {
		if err := check(time.Second); err != nil {
			if !strings.Contains(err.Error(), "(appending to the log) on \"raft.db\" in the directory dir has been hanging") {
				t.Error(err)
			}
			w.end(slot)
			return
		}
	}
	t.Error("an operation that hangs for 20 looks was not seen")
}

// Successive operations in the same slot are timed separately.
func TestWatchdogBusy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWatchdog("dir", time.Second, func(err error) { t.Errorf("fatal: %v", err) })
		for range 100 {
			slots := make([]int, watchdogSlots+5)
			for i := range slots {
				slots[i] = w.begin(operation(i % int(operations)))
			}
			time.Sleep(900 * time.Millisecond)
			for _, slot := range slots {
				w.end(slot)
			}
		}
		w.close()
	})
	bubble.Test(t, func(t *testing.T) {
		fatals := make(chan error, 1)
		w := newWatchdog("dir", time.Second, func(err error) { fatals <- err })
		w.begin(opReadLog)
		began := time.Now()
		err := <-fatals
		if took := time.Since(began); took < time.Second || took > 1300*time.Millisecond {
			t.Errorf("the watchdog fired after %v", took)
		}
		if want := "(reading the log) on \"raft.db\" in the directory dir has been hanging"; !strings.Contains(err.Error(), want) {
			t.Error(err)
		}
		w.close()
	})
}

// Every operation has a unique description.
func TestOperationNames(t *testing.T) {
	seen := map[string]bool{}
	for op := range operations {
		what, _ := op.describe()
		if what == "accessing the disk" || seen[what] {
			t.Errorf("operation %d is %q", op, what)
		}
		seen[what] = true
	}
	if operations >= 1<<opBits {
		t.Error("too many operations for the slots")
	}
}

func BenchmarkWatchdog(b *testing.B) {
	w := newWatchdog("dir", time.Minute, func(error) {})
	defer w.close()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			w.end(w.begin(opReadLog))
		}
	})
}
