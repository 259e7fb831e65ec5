package storage

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	bolterrors "go.etcd.io/bbolt/errors"
)

// A hashicorp/raft leader with a hung disk keeps sending heartbeats, so it stays the leader but
// commits nothing. A member must therefore stop when its disk hangs or fails. The watchdog detects
// this even if the disk operation never returns.

// An operation is a kind of disk access.
type operation int64

const (
	opMember operation = iota
	opOpen
	opReadLog
	opStoreLog
	opDeleteLog
	opReadVote
	opStoreVote
	opListSnapshots
	opOpenSnapshot
	opReadSnapshot
	opCreateSnapshot
	opWriteSnapshot
	opCloseSnapshot
	opClose
	operations
)

// describe returns a description of the operation and the file that it accesses, for error
// messages.
func (o operation) describe() (what, file string) {
	switch o {
	case opMember:
		return "accessing the member identity", memberName
	case opOpen:
		return "opening the database", dbName
	case opReadLog:
		return "reading the log", dbName
	case opStoreLog:
		return "appending to the log", dbName
	case opDeleteLog:
		return "truncating the log", dbName
	case opReadVote:
		return "reading term and vote", dbName
	case opStoreVote:
		return "storing term and vote", dbName
	case opListSnapshots:
		return "listing the snapshots", snapshotsName
	case opOpenSnapshot:
		return "opening a snapshot", snapshotsName
	case opReadSnapshot:
		return "reading a snapshot", snapshotsName
	case opCreateSnapshot:
		return "creating a snapshot", snapshotsName
	case opWriteSnapshot:
		return "writing a snapshot", snapshotsName
	case opCloseSnapshot:
		return "finishing a snapshot", snapshotsName
	case opClose:
		return "closing the database", dbName
	case operations:
	}
	return "accessing the disk", "the directory"
}

const (
	watchdogSlots    = 32 // maximum number of operations watched at once; a hung disk also blocks one of these
	checksPerTimeout = 10 // checks for stalls within one timeout
	opBits           = 6  // low bits of a slot that hold the operation; the other bits hold the start time
)

// A watchdog reports a fatal error when a disk operation hangs or fails.
type watchdog struct {
	dir     string
	timeout time.Duration
	fatal   func(error)
	base    time.Time

	slots  [watchdogSlots]atomic.Int64 // 0 if free; otherwise nanoseconds since base, with the operation in the low bits
	failed chan error                  // receives the first disk error
	stop   chan struct{}
	once   sync.Once
	ended  chan struct{} // closed when watching has stopped; fatal may still be running
}

// newWatchdog starts a watchdog. It calls fatal at most once, on its own goroutine. The function
// fatal may close the watchdog.
func newWatchdog(dir string, limit time.Duration, fatal func(error)) *watchdog {
	w := &watchdog{dir: dir, fatal: fatal, base: time.Now(), failed: make(chan error, 1)}
	w.start(limit)
	return w
}

// start starts watching with the given limit. The watchdog must be new or closed.
func (w *watchdog) start(limit time.Duration) {
	w.timeout, w.once = limit, sync.Once{}
	w.stop, w.ended = make(chan struct{}), make(chan struct{})
	go func() {
		err := w.watch()
		close(w.ended)
		if err != nil {
			w.fatal(err)
		}
	}()
}

// close stops the watchdog. It does not wait for operations in progress.
func (w *watchdog) close() {
	w.once.Do(func() { close(w.stop) })
	<-w.ended
}

// begin records the start of an operation and returns the slot to pass to end or check. Each of
// these calls normally costs one atomic operation.
func (w *watchdog) begin(op operation) int {
	mark := (int64(time.Since(w.base))|1<<opBits)&^(1<<opBits-1) | int64(op)
	for i := range watchdogSlots {
		slot := (int(op) + i) % watchdogSlots
		if w.slots[slot].CompareAndSwap(0, mark) {
			return slot
		}
	}
	return -1
}

func (w *watchdog) end(slot int) {
	if slot >= 0 {
		w.slots[slot].Store(0)
	}
}

// check ends an operation and reports a disk error as fatal. It returns err unwrapped, because Raft
// compares some errors by their text.
func (w *watchdog) check(slot int, op operation, err error) error {
	w.end(slot)
	if err == nil || isClosedError(err) {
		return err
	}
	what, file := op.describe()
	select {
	case w.failed <- fmt.Errorf("disk: an operation (%s) failed on %q in the directory %s: %w; %s", what, file, w.dir, err, remedy(err)):
	default: // an earlier error is already being reported
	}
	return err
}

// checkExcept is like check, but does not treat the expected error as a disk error.
func (w *watchdog) checkExcept(slot int, op operation, err, expected error) error {
	if errors.Is(err, expected) {
		w.end(slot)
		return err
	}
	return w.check(slot, op, err)
}

// isClosedError reports whether err was caused by closing the store, and not by a disk failure.
func isClosedError(err error) bool {
	return errors.Is(err, os.ErrClosed) || errors.Is(err, bolterrors.ErrDatabaseNotOpen) || errors.Is(err, bolterrors.ErrTxClosed) ||
		errors.Is(err, errDiskClosed)
}

// watch returns an error when an operation fails or hangs, or nil when the watchdog is closed.
func (w *watchdog) watch() error {
	tick := time.NewTicker(max(w.timeout/checksPerTimeout, time.Millisecond))
	defer tick.Stop()
	detector := stallDetector{last: time.Now()}
	for {
		select {
		case <-w.stop:
			return nil
		case err := <-w.failed:
			return err
		case now := <-tick.C:
			if err := w.checkStalls(&detector, now); err != nil {
				return err
			}
		}
	}
}

// A stallDetector remembers which operations were in progress at the previous check. It counts only
// the time during which the process was running. A frozen pod or a suspended machine is therefore
// not mistaken for a hung disk.
type stallDetector struct {
	last  time.Time
	awake time.Duration
	marks [watchdogSlots]int64
	since [watchdogSlots]time.Duration // value of awake when the mark was first seen
}

func (w *watchdog) checkStalls(d *stallDetector, now time.Time) error {
	d.awake += min(now.Sub(d.last), 2*max(w.timeout/checksPerTimeout, time.Millisecond))
	d.last = now
	for i := range w.slots {
		mark := w.slots[i].Load()
		if mark != d.marks[i] {
			d.marks[i], d.since[i] = mark, d.awake
			continue
		}
		if mark == 0 || d.awake-d.since[i] < w.timeout {
			continue
		}
		what, file := operation(mark & (1<<opBits - 1)).describe()
		began := time.Duration(mark &^ (1<<opBits - 1))
		return fmt.Errorf("disk: an operation (%s) on %q in the directory %s has been hanging for %v (limit: %v)",
			what, file, w.dir, (time.Since(w.base) - began).Round(10*time.Millisecond), w.timeout)
	}
	return nil
}
