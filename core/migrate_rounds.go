package core

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// rounds does the part of a migration that cannot wait for the scan. Each round moves the jobs that
// are due soon, retries the pending keys, and serves the requests that pods of both stores have put
// into the incomingQueue.
type rounds struct {
	*migrator

	final atomic.Bool // the source has no jobs left, so it gets no more locks

	drained  chan struct{} // closed when a round leaves no pending keys; guarded by mu
	cursors  map[string]*DueQuery
	reported micros
	shown    time.Duration
}

// run repeats rounds until ctx ends.
func (r *rounds) run(ctx context.Context) error {
	for ctx.Err() == nil {
		began := r.clock.now().mono
		if err := r.round(ctx); err != nil {
			return err
		}
		sleep(ctx, migrationRound-(r.clock.now().mono-began))
	}
	return ctx.Err()
}

func (r *rounds) round(ctx context.Context) error {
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
func (r *rounds) next(ctx context.Context, e *endpoint, queue string, to micros) (keys []string, err error) {
	name := queue
	if e == r.to {
		name = "\n" + queue
	}
	if r.cursors[name] == nil {
		r.cursors = withEntry(r.cursors, name, &DueQuery{Queue: queue})
	}
	for len(keys) < roundEntries {
		recs, err := e.indexed(ctx, r.cursors[name], to, MaxBatch)
		if err != nil || len(recs) == 0 {
			return keys, err
		}
		keys = append(keys, keysOf(recs)...)
	}
	return keys, nil
}

// resumeSealed delivers the jobs that an interrupted migrator has sealed and that are due soon.
func (r *rounds) resumeSealed(ctx context.Context) error {
	for cursor := (DueQuery{Queue: sealedQueue, From: max(r.move.ID, r.move.Updated-minute).time().Add(-maxClockSkew)}); ; {
		recs, err := r.from.indexed(ctx, &cursor, maxInstant, MaxBatch)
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
	keys, err := r.next(ctx, r.to, incomingQueue, maxInstant)
	if err != nil {
		return err
	}
	jobs := withPrefix(keys, jobPrefix)
	recs, err := r.from.get(ctx, GetQuery{Keys: jobs})
	if err != nil {
		return err
	}
	var known, unknown []string
	for i := range recs {
		if sl, _ := unseal(&recs[i]); recs[i].Version == 0 || sl != nil && r.move.obsolete(sl) {
			unknown = append(unknown, jobs[i])
		} else {
			known = append(known, jobs[i])
		}
	}
	if err := r.handOverKeys(ctx, known); err != nil {
		return err
	}
	if err := r.confirm(ctx); err != nil {
		return err
	}
	if err := r.to.release(ctx, unknown, r.move); err != nil {
		return err
	}
	if err := r.handOverGroups(ctx, withPrefix(keys, groupPrefix)); err != nil {
		return err
	}
	_, err = r.passLocks(ctx, r.from, r.to, withPrefix(keys, lockPrefix))
	return err
}

// serveSource passes locks back to the source's pods that ask for them.
func (r *rounds) serveSource(ctx context.Context) error {
	if r.final.Load() {
		return nil
	}
	keys, err := r.next(ctx, r.from, incomingQueue, maxInstant)
	if err == nil {
		_, err = r.passLocks(ctx, r.to, r.from, withPrefix(keys, lockPrefix))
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
	update := func(mv *move) {
		mv.Updated, mv.Moved, mv.Waiting = now, min(mv.Total, int(r.moved.Load())), waiting[:min(len(waiting), maxNamed)]
	}
	if mono := r.clock.now().mono; r.opts.Progress != nil && mono-r.shown >= time.Second/2 {
		mv := *r.move
		update(&mv)
		r.shown = mono
		r.opts.Progress(migrationOf(&mv))
	}
	if now-r.reported < progressInterval {
		return nil
	}
	r.reported = now
	return r.editBoth(ctx, r.move.ID, update)
}
