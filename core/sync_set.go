package core

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/records"
)

const (
	syncSlowCheck = 30 * time.Second // interval at which a pod reads the record while its declaration is in effect
	syncFastCheck = 5 * time.Second  // the interval while the declaration is superseded or the store fails
)

// A jobSet is a Scheduler's state for one name that was passed to Sync.
type jobSet struct {
	scheduler *Scheduler
	name      string
	id        string // hash of name
	declared  atomic.Pointer[declaration]
	awaited   atomic.Pointer[awaitedRename] // nil unless a rename waits for a running job
	foreign   atomic.Bool                   // at the last check, the store could have jobs from another release

	busy chan struct{} // a lock that guards the following fields and is held during an attempt

	rank       clock.Micros // rank of the declaration; 0 until the record has been read
	replaces   string       // hash of this Scheduler's previous declaration, until the new one has a rank
	requested  bool         // a call of Sync has not been completed yet
	epoch      string       // store epoch of the last completed check
	superseded bool
	deferred   bool // the latest attempt has left jobs to be removed or renamed later
	failing    bool
	checkAt    time.Duration // monotonic time of the next check

	// Since the monotonic time orphanedAt, no pod has had a newer declaration than this pod, and
	// the record has had the generation orphanedGeneration. A generation of 0 means that there is
	// no such period.
	orphanedAt         time.Duration
	orphanedGeneration uint64
}

func (set *jobSet) lock(ctx context.Context) error {
	select {
	case set.busy <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (set *jobSet) unlock() { <-set.busy }

// declare replaces the Scheduler's declaration of the set.
func (set *jobSet) declare(d *declaration) {
	old := set.declared.Swap(d)
	if old != nil && old.hash != d.hash {
		if set.rank != 0 {
			set.replaces = old.hash
		}
		set.rank = 0
		set.orphanedGeneration = 0
	}
	set.requested = true
}

// reconcile compares the declaration with the set's record, and applies the declaration if
// necessary. The result is zero if a background check finds nothing to do.
func (set *jobSet) reconcile(parent context.Context) (SyncResult, error) {
	d := set.declared.Load()
	if authz.ActorOf(parent) == "" {
		parent = authz.WithActor(parent, "pod "+set.scheduler.opts.Name)
	}
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	idle := time.AfterFunc(d.opts.Timeout, cancel)
	defer idle.Stop()

	a := syncAttempt{jobSet: set, declaration: d, progressed: func() { idle.Reset(d.opts.Timeout) }}
	err := set.scheduler.requests.CheckPeers(ctx, a.progressed) // a pod that Run will refuse must change no job
	if err == nil {
		err = a.run(ctx)
	}
	for errors.Is(err, errOvertaken) {
		err = a.run(ctx)
	}
	now := set.scheduler.clock.Now().Mono
	set.checkAt = now + syncFastCheck
	if err != nil {
		set.orphanedGeneration = 0
		if ctx.Err() != nil && parent.Err() == nil {
			err = fmt.Errorf("%w; the store did not respond within %v (%w)", err, d.opts.Timeout, context.DeadlineExceeded)
		}
		return SyncResult{}, fmt.Errorf("sync %q: %w", set.name, err)
	}

	set.requested = false
	set.failing = false
	set.deferred = a.deferred
	set.superseded = a.result.Superseded
	set.epoch = a.storeEpoch
	switch {
	case set.superseded: // keep the fast check
	case a.announced && !a.deferred:
		set.checkAt = now + syncSlowCheck
	default:
		set.checkAt = now
	}

	var rejected []error
	for i := range a.result.Jobs {
		rejected = append(rejected, a.result.Jobs[i].Err)
	}
	if err := errors.Join(rejected...); err != nil {
		return a.result, fmt.Errorf("sync %q: no jobs were removed, because some jobs were rejected: %w", set.name, err)
	}
	if set.awaited.Load() != nil && !set.scheduler.Started() { // no duty would finish the rename
		return a.result, fmt.Errorf("sync %q: %w", set.name, errStillRunning)
	}
	return a.result, nil
}

// rankIn returns the rank of the declaration with the given hash. A declaration is the newest if
// the store has never seen it, or if it replaces this Scheduler's declaration while that
// declaration is in effect.
func (set *jobSet) rankIn(record *records.Sync, hash string, now clock.Micros) clock.Micros {
	rank := max(set.rank, record.Ranks[hash])
	replacesCurrent := set.replaces != "" && set.replaces == record.Current && record.Current != hash
	if rank == 0 || replacesCurrent {
		return record.NextRank(now)
	}
	return rank
}

// mayRollBack reports whether a declaration of the given rank may replace the newer declaration
// that is in effect.
func (set *jobSet) mayRollBack(ctx context.Context, record *records.Sync, rank clock.Micros) (bool, error) {
	sessions, err := set.scheduler.store.Sessions(ctx)
	if err != nil {
		return false, err
	}
	alone := true
	own := set.scheduler.Session()
	for i := range sessions {
		if sessions[i].Ended || sessions[i].ID == own {
			continue
		}
		info, _ := fleet.DecodeInfo(sessions[i].Info) // unreadable info declares nothing
		hash, declares := info.Sets[set.id]
		if record.Ranks[hash] > rank {
			set.orphanedGeneration = 0
			return false, nil
		}
		alone = alone && !declares
	}

	now := set.scheduler.clock.Now()
	// A running pod always waits, because the pod with the newer declaration may only be
	// restarting. Without Announced, that pod may be between its calls of Sync and Run.
	hadTimeToStart := record.Announced || now.Store-record.At >= clock.FromDuration(records.SyncRollbackDelay)
	if alone && set.scheduler.requests.Pod.Load() == nil && hadTimeToStart {
		return true, nil
	}
	if set.orphanedGeneration != record.Generation {
		set.orphanedGeneration = record.Generation
		set.orphanedAt = now.Mono
	}
	return now.Mono-set.orphanedAt >= records.SyncRollbackDelay, nil
}
