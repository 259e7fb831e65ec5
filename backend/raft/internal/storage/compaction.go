package storage

import (
	"context"
	"errors"
	"log/slog"
	"time"

	hraft "github.com/hashicorp/raft"
)

// unreachableThreshold is an entry count that no log reaches. It disables Raft's own snapshot
// trigger.
const unreachableThreshold = 1 << 62

// RunCompaction takes a snapshot whenever the log has grown past the size threshold or requested has
// returned true, until ctx ends. It also limits the size of the log that is kept after each snapshot.
// It overrides SnapshotThreshold and TrailingLogs in the configuration of r.
func (d *Disk) RunCompaction(ctx context.Context, r *hraft.Raft, requested func() bool) {
	set := func() {
		c := r.ReloadableConfig()
		c.TrailingLogs, c.SnapshotThreshold = d.logSize.trailingEntries(), unreachableThreshold
		if err := r.ReloadConfig(c); err != nil {
			d.log.Error("could not set the number of Raft log entries to keep", slog.Any("error", err))
		}
	}
	set()
	d.logSize.onSnapshot(set)
	defer d.logSize.onSnapshot(nil)
	tick := time.NewTicker(d.logSize.checkInterval)
	defer tick.Stop()
	owed := false // a requested snapshot has not been taken yet
	for {
		d.space.measure(d.dir)
		d.logSize.fitInto(d.Room())
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		owed = requested() || owed
		if !owed && !d.logSize.snapshotDue() {
			continue
		}
		d.logSize.background.Store(true)
		err := TakeSnapshot(ctx, r)
		d.logSize.background.Store(false)
		owed = owed && err != nil
		if err != nil && ctx.Err() == nil && !errors.Is(err, hraft.ErrRaftShutdown) {
			d.log.Warn("could not take a snapshot; the Raft log keeps growing", slog.Any("error", err))
		}
	}
}

// TakeSnapshot takes a snapshot if there are new entries. It returns when ctx ends, even if the
// disk hangs.
func TakeSnapshot(ctx context.Context, r *hraft.Raft) error {
	done := make(chan error, 1)
	go func() { done <- r.Snapshot().Error() }()
	select {
	case err := <-done:
		if errors.Is(err, hraft.ErrNothingNewToSnapshot) {
			return nil
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
