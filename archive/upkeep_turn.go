package archive

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

// compactionTime is the time after which a turn compacts no further folder, so that expiry is not
// delayed.
const compactionTime = 10 * time.Second

// A chore is a part of the upkeep. Each chore fails and is retried by itself, so that a failing
// compaction does not stop the expiry.
type chore string

const (
	choreGaps    chore = "gaps"
	choreCompact chore = "compact"
	choreExpire  chore = "expire"
	chorePurge   chore = "purge"
)

// A turn is the upkeep that was due in a ledger, and its result.
type turn struct {
	w       *Writer
	started time.Time
	done    chan struct{}

	base, written int64 // of the ledger
	unshared      bool  // the ledger was not available, so base and written are unknown

	lost    map[string]writerEntry
	folders map[string]smallObjects
	expire  bool
	purge   bool
	locked  bool // compaction frees no versions, because an earlier attempt was refused

	results   map[chore]error // of the chores that were done or have failed
	recorded  []string        // lost writers whose gaps are now in the archive
	compacted map[string]*compaction
	expired   *expiry
}

func (t *turn) isEmpty() bool {
	return len(t.lost) == 0 && len(t.folders) == 0 && !t.expire && !t.purge
}

// run does the chores that are due. A chore that ctx interrupts has no result.
func (t *turn) run(ctx context.Context) {
	defer close(t.done)
	t.results = map[chore]error{}
	do := func(name chore, due bool, work func(context.Context) error) {
		if !due {
			return
		}
		err := work(ctx)
		if ctx.Err() != nil {
			return
		}
		t.results[name] = err
		if err != nil {
			t.w.opts.Logger.WarnContext(ctx, "cannot maintain the archive; retrying in five minutes",
				slog.String("work", string(name)), slog.Any("error", err))
		}
	}
	do(choreGaps, len(t.lost) > 0, t.recordGaps)
	do(choreCompact, len(t.folders) > 0, t.compact)
	do(choreExpire, t.expire, t.deleteExpired)
	do(chorePurge, t.purge || t.succeeded(choreExpire), t.w.archive.purge)
}

func (t *turn) succeeded(name chore) bool {
	err, ran := t.results[name]
	return ran && err == nil
}

// recordGaps moves lost writers from the ledger into the archive.
func (t *turn) recordGaps(ctx context.Context) error {
	for id, e := range t.lost {
		if err := t.w.archive.putGap(ctx, id, e.gap(t.started)); err != nil {
			return err
		}
		t.recorded = append(t.recorded, id)
	}
	return nil
}

func (t *turn) compact(ctx context.Context) (failure error) {
	t.compacted = map[string]*compaction{}
	for _, folder := range slices.Sorted(maps.Keys(t.folders)) {
		if time.Since(t.started) > compactionTime || ctx.Err() != nil {
			break
		}
		c := &compaction{archive: t.w.archive, limits: t.w.limits, now: time.Now()}
		if err := c.run(ctx, folder); err != nil {
			failure = err
			continue
		}
		t.compacted[folder] = c
		if c.unreadable != nil {
			t.w.opts.Logger.WarnContext(ctx, "compaction has skipped an object", slog.Any("error", c.unreadable))
		}
		if c.removed && !t.locked {
			err := t.w.archive.objects.purge(ctx, folder, isOwn)
			t.locked = errors.Is(err, errLocked)
			t.purge = t.purge || err != nil && !t.locked // that chore reports the error, and is retried
		}
	}
	return failure
}

func (t *turn) deleteExpired(ctx context.Context) (err error) {
	t.expired, err = t.w.archive.expire(ctx, t.started.Add(-t.w.limits.maxAge), t.w.limits.expireTo())
	return err
}

// record enters the result of a turn into the ledger. It can be repeated after a lost reply.
func (t *turn) record(l *ledger, now time.Time) {
	if t.expired != nil {
		l.ExpiredUntil = explain.Later(l.ExpiredUntil, t.expired.outcomesUntil)
	}
	if t.unshared || l.Maintainer != t.w.id {
		return
	}
	l.Base = t.base
	for folder, c := range t.compacted {
		l.Base += c.growth
		left := smallObjects{Added: max(0, l.Folders[folder].Added-t.folders[folder].Added), ClosesAt: c.closesAt}
		delete(l.Folders, folder)
		if left.Added > 0 || !left.ClosesAt.IsZero() {
			left.ClosesAt = cmp.Or(left.ClosesAt, c.limits.windowCloses(now))
			l.Folders[folder] = left
		}
	}
	for _, id := range t.recorded {
		delete(l.Writers, id)
	}
	if t.succeeded(choreExpire) {
		l.Base = t.expired.size - t.written // later writes may count twice, which only makes the next expiry early
		l.Oldest = explain.Earliest(t.expired.oldest, t.started)
		l.Listed = t.started
		l.Unsure = false
	}
	for name, err := range t.results {
		delete(l.Failures, name)
		if err != nil {
			l.Failures[name] = err.Error()
		}
	}
}
