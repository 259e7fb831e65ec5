package archive

import (
	"context"
	"maps"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	storeTimeout  = 10 * time.Second
	upkeepBackoff = 5 * time.Minute
)

// An upkeep reports a writer's progress to the ledger. When work is due and no other pod is doing
// it, the upkeep takes a turn, in which it compacts and expires the archive.
type upkeep struct {
	w       *Writer
	pods    func(context.Context) ([]core.Pod, error)
	store   core.Store
	started time.Time
	stopped chan struct{} // closed when run has returned

	key      string // of the ledger that has the writer's entry
	running  *turn  // nil if no turn is in progress
	finished *turn  // its result is not yet in the ledger

	// A chore that has failed waits only on this pod, because the cause may be this pod's credentials.
	retryAt     map[chore]time.Time
	lockedUntil time.Time // see turn.locked

	unsharedMark int64     // unreported bytes at the last turn without the ledger
	unsharedAt   time.Time // start of that turn, or the last report
}

// run works until ctx ends.
func (u *upkeep) run(ctx context.Context) {
	defer close(u.stopped)
	for ctx.Err() == nil {
		wait := reportInterval
		if err := u.report(ctx); err != nil {
			wait = maxBackoff
			u.w.backpressure.reportFailed()
			u.startUnsharedTurn(ctx)
			ctxtime.Sleep(ctx, time.Second) // uploads keep asking for a report
		}
		var done <-chan struct{}
		if u.running != nil {
			done = u.running.done
		}
		select {
		case <-ctx.Done():
		case <-done:
			u.collect()
		case <-u.w.backpressure.reportNow:
		case <-time.After(wait):
		}
	}
	if u.running != nil {
		<-u.running.done
		u.collect()
	}
}

// collect takes the result of a turn that has ended.
func (u *upkeep) collect() {
	t := u.running
	if u.finished != nil && u.finished.expired != nil && t.expired != nil {
		t.expired.outcomesUntil = explain.Later(t.expired.outcomesUntil, u.finished.expired.outcomesUntil)
	}
	u.finished = t
	u.running = nil
	now := time.Now()
	for name, err := range t.results {
		if err != nil {
			u.retryAt[name] = now.Add(upkeepBackoff)
		}
	}
	if t.locked && now.After(u.lockedUntil) {
		u.lockedUntil = now.Add(day)
	}
}

// report updates the ledger, and starts a turn if one is due.
func (u *upkeep) report(ctx context.Context) error {
	call, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	pods, err := u.pods(call)
	if err != nil {
		return err
	}
	if err := u.chooseLedger(call); err != nil {
		return err
	}

	var due *turn
	err = u.update(call, func(l *ledger, now time.Time) {
		l.markLost(pods, now)
		l.Writers[u.w.id] = writerEntry{Pod: u.w.pod, Seen: now, Stored: u.w.outcomes.storedUntil(now)}
		due = nil
		if u.running != nil || l.hasMaintainer(now) {
			return
		}
		due = u.dueIn(l, now)
		if due != nil {
			l.Maintainer = u.w.id
		}
	})
	if err == nil && due != nil {
		u.start(ctx, due)
	}
	return err
}

// chooseLedger sets the key of the ledger. The key changes if a directory has become writable or has
// been replaced, and the writer then leaves its former ledger.
func (u *upkeep) chooseLedger(ctx context.Context) error {
	key := u.w.ledgerKey()
	if u.key != "" && u.key != key {
		if _, err := updateLedger(ctx, u.store, u.key, func(l *ledger) { delete(l.Writers, u.w.id) }); err != nil {
			return err
		}
	}
	u.key = key
	return nil
}

// leave makes a closing writer's last report. If some outcomes were abandoned, the writer's entry
// stays, so that readers learn of the gap.
func (u *upkeep) leave(ctx context.Context) error {
	select {
	case <-u.stopped:
	case <-ctx.Done():
		return ctx.Err()
	}
	if u.key == "" {
		u.key = u.w.ledgerKey()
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
	uploads := u.w.backpressure.unreported()
	l, err := updateLedger(ctx, u.store, u.key, func(l *ledger) {
		now := time.Now()
		l.Expires = explain.Later(l.Expires, now.Add(u.w.limits.maxAge).Add(time.Hour))
		if u.finished != nil {
			u.finished.record(l, now)
		}
		if l.Maintainer == u.w.id && u.running == nil {
			l.Maintainer = ""
		}
		l.Written += uploads.bytes
		for folder, n := range uploads.small {
			l.addSmall(folder, smallObjects{Added: n, ClosesAt: u.w.limits.windowCloses(now)})
		}
		change(l, now)
	})
	if err != nil {
		return err
	}
	u.finished = nil
	u.unsharedMark = 0
	u.unsharedAt = time.Now()
	u.w.backpressure.reported(uploads, l, !u.mayTry(choreExpire, time.Now()))
	return nil
}

func (u *upkeep) mayTry(name chore, now time.Time) bool { return !now.Before(u.retryAt[name]) }

// dueIn returns the work that is due, or nil.
func (u *upkeep) dueIn(l *ledger, now time.Time) *turn {
	t := &turn{base: l.Base, written: l.Written}
	if u.mayTry(choreGaps, now) {
		t.lost = maps.Clone(l.Writers)
		maps.DeleteFunc(t.lost, func(_ string, e writerEntry) bool { return e.Lost.IsZero() || now.Sub(e.Lost) < lostFor })
	}
	if u.mayTry(choreCompact, now) {
		t.folders = maps.Clone(l.Folders)
		maps.DeleteFunc(t.folders, func(_ string, s smallObjects) bool { return !s.due(now) })
	}
	if u.mayTry(choreExpire, now) {
		// Listing a directory is free, and its files are easily changed by others.
		recheck := u.w.location().isDirectory() && (l.Listed.Before(u.started) || now.Sub(l.Listed) > time.Hour)
		t.expire = recheck || l.Failures[choreExpire] != "" || l.expiryDue(u.w.limits, now)
	}
	t.purge = u.mayTry(chorePurge, now) && l.Failures[chorePurge] != ""
	if t.isEmpty() {
		return nil
	}
	return t
}

// startUnsharedTurn keeps the archive within its limits while the ledger cannot be written, because
// handlers may go on printing. Every pod then does so on its own.
func (u *upkeep) startUnsharedTurn(ctx context.Context) {
	written := u.w.backpressure.unreported().bytes
	if u.running != nil || written-u.unsharedMark < u.w.limits.maxSize/10 && time.Since(u.unsharedAt) < day {
		return
	}
	u.unsharedMark = written
	u.unsharedAt = time.Now()
	u.start(ctx, &turn{expire: true, unshared: true})
}

func (u *upkeep) start(ctx context.Context, t *turn) {
	t.w = u.w
	t.started = time.Now()
	t.locked = t.started.Before(u.lockedUntil)
	t.done = make(chan struct{})
	u.running = t
	go t.run(ctx)
}
