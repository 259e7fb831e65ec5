package migrate

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// rounds does the part of a migration that cannot wait for the scan. Each round moves the jobs that
// are due soon, retries the pending keys, and serves the requests that pods of both stores have put
// into keyspace.IncomingQueue.
type rounds struct {
	*migrator

	final atomic.Bool // the source has no jobs left, so it gets no more locks

	drained  chan struct{} // closed when a round leaves no pending keys; guarded by mu
	cursors  map[cursorKey]*storetype.DueQuery
	reported clock.Micros  // when the progress was last stored
	shown    time.Duration // monotonic time at which the caller last got the progress
}

// A cursorKey identifies an index queue of one store.
type cursorKey struct {
	store *endpoint
	queue string
}

// run repeats rounds until ctx ends.
func (r *rounds) run(ctx context.Context) error {
	for ctx.Err() == nil {
		began := r.clock.Now().Mono
		if err := r.round(ctx); err != nil {
			return err
		}
		ctxtime.Sleep(ctx, migrationRound-(r.clock.Now().Mono-began))
	}
	return ctx.Err()
}

func (r *rounds) round(ctx context.Context) error {
	if err := r.confirm(ctx); err != nil { // stops a superseded migrator that has nothing to write
		return err
	}
	if err := r.sessions.refresh(ctx, r.from); err != nil {
		return err
	}

	keys := r.takePending()
	for _, queue := range r.queues {
		due, err := r.next(ctx, r.from, queue, r.from.now()+migrationHorizon)
		if err != nil {
			return err
		}
		keys = append(keys, due...)
	}
	slices.Sort(keys)
	if err := r.handOverKeys(ctx, slices.Compact(keys)); err != nil {
		return err
	}

	if err := r.serveTarget(ctx); err != nil {
		return err
	}
	if err := r.serveSource(ctx); err != nil {
		return err
	}
	r.signalDrained()
	return r.report(ctx)
}

// roundEntries is the number of entries of one index queue that a round handles.
const roundEntries = 2000

// next returns the keys of the next entries of an index queue. It starts over after the last entry,
// so entries that stay in the index cannot hide the others.
func (r *rounds) next(ctx context.Context, e *endpoint, queue string, to clock.Micros) (keys []string, err error) {
	key := cursorKey{store: e, queue: queue}
	if r.cursors[key] == nil {
		r.cursors = lazymap.Set(r.cursors, key, &storetype.DueQuery{Queue: queue})
	}
	for len(keys) < roundEntries {
		recs, err := e.indexed(ctx, r.cursors[key], to, storetype.MaxBatch)
		if err != nil {
			return nil, err
		}
		if len(recs) == 0 {
			break
		}
		keys = append(keys, storeio.KeysOf(recs)...)
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil // an entry whose due time has changed can be in two pages
}

// resumeSealed delivers the jobs that an interrupted migrator has sealed and that are due soon.
func (r *rounds) resumeSealed(ctx context.Context) error {
	since := max(r.move.ID, r.move.Updated-clock.Minute).Time().Add(-clock.MaxSkew)
	cursor := storetype.DueQuery{Queue: keyspace.SealedQueue, From: since}
	for {
		recs, err := r.from.indexed(ctx, &cursor, clock.MaxInstant, storetype.MaxBatch)
		if err != nil || len(recs) == 0 {
			return err
		}
		if _, err := r.verify(ctx, recs); err != nil {
			return err
		}
	}
}

// serveTarget handles the jobs, groups and locks that wait in the target.
func (r *rounds) serveTarget(ctx context.Context) error {
	keys, err := r.next(ctx, r.to, keyspace.IncomingQueue, clock.MaxInstant)
	if err != nil {
		return err
	}

	jobs := withPrefix(keys, keyspace.JobPrefix)
	recs, err := r.from.Get(ctx, storetype.GetQuery{Keys: jobs})
	if err != nil {
		return err
	}
	var known, unknown []string
	for i := range recs {
		seal, _ := meta.Unseal(&recs[i])
		obsolete := seal != nil && r.move.Obsolete(seal)
		if recs[i].Version == 0 || obsolete {
			unknown = append(unknown, jobs[i])
		} else {
			known = append(known, jobs[i])
		}
	}
	if err := r.handOverKeys(ctx, known); err != nil {
		return err
	}
	if err := r.to.release(ctx, unknown, r.move); err != nil {
		return err
	}

	if err := r.handOverGroups(ctx, withPrefix(keys, keyspace.GroupPrefix)); err != nil {
		return err
	}
	_, err = r.passLocks(ctx, r.from, r.to, withPrefix(keys, keyspace.LockPrefix))
	return err
}

// serveSource passes locks back to the source's pods that ask for them.
func (r *rounds) serveSource(ctx context.Context) error {
	if r.final.Load() {
		return nil
	}
	keys, err := r.next(ctx, r.from, keyspace.IncomingQueue, clock.MaxInstant)
	if err == nil {
		_, err = r.passLocks(ctx, r.to, r.from, withPrefix(keys, keyspace.LockPrefix))
	}
	return err
}

func withPrefix(keys []string, prefix string) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

func (r *rounds) signalDrained() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.pending) == 0 && r.drained != nil {
		close(r.drained)
		r.drained = nil
	}
}

// awaitPending waits until a round ends without pending keys.
func (r *rounds) awaitPending(ctx context.Context) error {
	drained := make(chan struct{})
	r.mu.Lock()
	r.drained = drained
	r.mu.Unlock()
	select {
	case <-drained:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// report stores the progress in both stores and passes it to the caller.
func (r *rounds) report(ctx context.Context) error {
	r.mu.Lock()
	waiting := slices.DeleteFunc(slices.Sorted(maps.Values(r.pending)), func(reason string) bool { return reason == "" })
	r.mu.Unlock()
	now := r.from.now()
	update := func(move *meta.Move) {
		move.Updated = now
		move.Moved = min(move.Total, int(r.moved.Load()))
		move.Waiting = waiting[:min(len(waiting), format.MaxNamed)]
		move.Silent = len(waiting) > 0 && r.sessions.silent()
	}
	if mono := r.clock.Now().Mono; r.options.Progress != nil && mono-r.shown >= time.Second/2 {
		move := *r.move
		update(&move)
		r.shown = mono
		r.options.Progress(meta.MigrationOf(&move))
	}

	if now-r.reported < progressInterval {
		return nil
	}
	r.reported = now
	return r.editBoth(ctx, r.move.ID, update)
}
