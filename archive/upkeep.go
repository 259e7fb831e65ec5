package archive

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

const (
	storeTimeout   = 10 * time.Second
	compactionTime = 10 * time.Second // after which a turn starts no further folder, so that expiry is not delayed
)

// An upkeep reports a writer's progress to the ledger. When work is due and no other pod is doing
// it, the upkeep takes a turn, in which it compacts and expires the archive.
type upkeep struct {
	w       *Writer
	pods    func(context.Context) ([]core.Pod, error)
	store   core.Store
	started time.Time
	stopped chan struct{} // closed when run has returned

	running  *turn // nil if no turn is in progress
	finished *turn // its result is not yet in the ledger

	unsharedMark int64     // unreported bytes at the last turn without the ledger
	unsharedAt   time.Time // start of that turn, or the last report
	purgeAfter   time.Time // compaction frees no versions until then, because they are locked
}

// A turn is the work that was due in a ledger, and its result.
type turn struct {
	started time.Time
	base    int64 // of the ledger
	written int64
	folders map[string]smallObjects
	lost    map[string]writerEntry
	expire  bool

	unshared bool // the ledger was not available, so it does not get the result

	done      chan struct{}
	compacted map[string]*compaction
	recorded  []string // lost writers whose gaps are now in the archive
	expired   *expiry
	complete  bool  // expired has measured the whole archive
	unfreed   error // deleted objects still use space
	err       error
}

// run works until ctx ends.
func (u *upkeep) run(ctx context.Context) {
	defer close(u.stopped)
	for {
		wait := reportInterval
		if err := u.report(ctx); err != nil {
			wait = maxBackoff
			u.startUnsharedTurn(ctx)
			sleep(ctx, time.Second) // uploads keep asking for a report
		}
		var done <-chan struct{}
		if u.running != nil {
			done = u.running.done
		}
		select {
		case <-ctx.Done():
		case <-done:
		case <-u.w.room.reportNow:
		case <-time.After(wait):
		}
		u.collect(ctx)
		if ctx.Err() != nil {
			return
		}
	}
}

// collect takes the result of the running turn if that has ended. If ctx has ended, it waits for it.
func (u *upkeep) collect(ctx context.Context) {
	if u.running == nil {
		return
	}
	if ctx.Err() != nil {
		<-u.running.done
	}
	select {
	case <-u.running.done:
	default:
		return
	}
	u.finished = u.running
	u.running = nil
	switch err := u.finished.err; {
	case ctx.Err() != nil:
		u.finished.err = nil
	case err != nil:
		u.w.opts.Logger.WarnContext(ctx, "cannot expire or compact the archive; retrying in five minutes", slog.Any("error", err))
	}
}

// report updates the ledger, and starts a turn if one is due.
func (u *upkeep) report(ctx context.Context) error {
	call, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	pods, err := u.pods(call)
	if err != nil {
		u.w.room.reportFailed()
		return err
	}
	u.w.noteFleet(pods)

	var due *turn
	err = u.update(call, func(l *ledger, now time.Time) {
		l.markLost(pods, now)
		l.Writers[u.w.id] = writerEntry{Pod: u.w.pod, Seen: now, Stored: u.w.outcomes.storedUntil(now)}
		due = nil
		if u.running != nil || l.hasKeeper(now) || now.Before(l.Retry) {
			return
		}
		due = u.dueIn(l, now)
		if due != nil {
			l.Keeper = u.w.id
		}
	})
	if err == nil && due != nil {
		u.start(ctx, due)
	}
	return err
}

// leave makes a closing writer's last report. If some outcomes were abandoned, the writer's entry
// stays, so that readers learn of the gap.
func (u *upkeep) leave(ctx context.Context) error {
	select {
	case <-u.stopped:
	case <-ctx.Done():
		return ctx.Err()
	}
	return u.update(ctx, func(l *ledger, now time.Time) {
		delete(l.Writers, u.w.id)
		if u.w.outcomes.waiting() {
			l.Writers[u.w.id] = writerEntry{Pod: u.w.pod, Seen: now, Stored: u.w.outcomes.storedUntil(now), Lost: now}
		}
	})
}

// update adds the writer's uploads and the result of its last turn to the ledger, and applies change.
func (u *upkeep) update(ctx context.Context, change func(l *ledger, now time.Time)) error {
	uploads := u.w.room.unreported()
	l, err := updateLedger(ctx, u.store, u.w.location(), func(l *ledger) {
		now := time.Now()
		if l.Keeper == u.w.id && u.running == nil {
			l.Keeper = ""
			if u.finished != nil {
				u.finished.record(l, now)
			}
		}
		l.Written += uploads.bytes
		for folder, n := range uploads.small {
			l.addSmall(folder, smallObjects{Added: n, ClosesAt: u.w.limits.windowCloses(now)})
		}
		change(l, now)
	})
	if err != nil {
		u.w.room.reportFailed()
		return err
	}
	u.finished = nil
	u.unsharedMark = 0
	u.unsharedAt = time.Now()
	u.w.room.reported(uploads, l)
	return nil
}

// dueIn returns the work that is due, or nil.
func (u *upkeep) dueIn(l *ledger, now time.Time) *turn {
	t := &turn{base: l.Base, written: l.Written, folders: maps.Clone(l.Folders), lost: maps.Clone(l.Writers)}
	maps.DeleteFunc(t.folders, func(_ string, s smallObjects) bool { return !s.due(now) })
	maps.DeleteFunc(t.lost, func(_ string, e writerEntry) bool { return e.Lost.IsZero() || now.Sub(e.Lost) < lostFor })
	t.expire = l.expiryDue(u.w.limits, now)
	if u.w.location().isDirectory() { // listing a directory is free, and its files are easily changed by others
		t.expire = t.expire || l.Listed.Before(u.started) || now.Sub(l.Listed) > time.Hour
	}
	if !t.expire && len(t.folders) == 0 && len(t.lost) == 0 {
		return nil
	}
	return t
}

// startUnsharedTurn keeps the archive within its limits while the ledger cannot be written, because
// handlers may go on printing. Every pod then does so on its own.
func (u *upkeep) startUnsharedTurn(ctx context.Context) {
	written := u.w.room.unreported().bytes
	if u.running != nil || written-u.unsharedMark < u.w.limits.maxSize/10 && time.Since(u.unsharedAt) < day {
		return
	}
	u.unsharedMark = written
	u.unsharedAt = time.Now()
	u.start(ctx, &turn{expire: true, unshared: true})
}

func (u *upkeep) start(ctx context.Context, t *turn) {
	t.started = time.Now()
	t.done = make(chan struct{})
	u.running = t
	go func() {
		defer close(t.done)
		t.err = errors.Join(u.recordGaps(ctx, t), u.compact(ctx, t), u.expire(ctx, t))
	}()
}

// recordGaps moves lost writers from the ledger into the archive.
func (u *upkeep) recordGaps(ctx context.Context, t *turn) error {
	for id, e := range t.lost {
		if err := u.w.archive.putGap(ctx, id, e.gap(t.started)); err != nil {
			return err
		}
		t.recorded = append(t.recorded, id)
	}
	return nil
}

func (u *upkeep) compact(ctx context.Context, t *turn) error {
	t.compacted = map[string]*compaction{}
	var problem error
	for _, folder := range slices.Sorted(maps.Keys(t.folders)) {
		c := &compaction{archive: u.w.archive, limits: u.w.limits, now: time.Now()}
		if err := c.run(ctx, folder); err != nil {
			return err
		}
		t.compacted[folder] = c
		if c.unreadable != nil {
			u.w.opts.Logger.WarnContext(ctx, "compaction has skipped an object", slog.Any("error", c.unreadable))
		}
		if c.removed && c.now.After(u.purgeAfter) {
			err := u.w.archive.objects.purge(ctx, folder, isOwn)
			if err != nil {
				u.purgeAfter = c.now.Add(day) // expiry purges the whole archive, and reports a missing permission
			}
			if !errors.Is(err, errLocked) {
				problem = cmp.Or(problem, err)
			}
		}
		if time.Since(t.started) > compactionTime {
			break
		}
	}
	t.unfreed = problem
	return nil
}

func (u *upkeep) expire(ctx context.Context, t *turn) (err error) {
	if !t.expire {
		return nil
	}
	t.expired, err = u.w.archive.expire(ctx, t.started.Add(-u.w.limits.maxAge), u.w.limits.expireTo())
	if err != nil {
		return err
	}
	t.complete = true
	t.unfreed = u.w.archive.purge(ctx)
	return nil
}

// record enters the result of a turn into the ledger. It can be repeated after a lost reply.
func (t *turn) record(l *ledger, now time.Time) {
	if t.unshared {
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
	if t.expired != nil {
		l.ExpiredUntil = latest(l.ExpiredUntil, t.expired.outcomesUntil)
	}
	if t.complete {
		l.Base = t.expired.size - t.written // later writes may count twice, which only makes the next expiry early
		l.Oldest = earliest(t.expired.oldest, t.started)
		l.Listed = t.started
		l.Unsure = false
	}
	if t.complete || t.unfreed != nil {
		l.Unfreed = errorText(t.unfreed)
	}
	l.Failure = errorText(t.err)
	l.Retry = time.Time{}
	if t.err != nil {
		l.Retry = now.Add(upkeepBackoff)
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
