package core

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// maxSets is the number of sets that one Scheduler can declare. Each set takes space in the pod's
// heartbeat.
const maxSets = 64

// jobSets holds the sets that a Scheduler has declared with [Scheduler.Sync].
type jobSets struct {
	mu     sync.Mutex
	all    []*jobSet
	duties *duty.Runner // nil until Run is called
}

// open returns the named set, and adds the set if it is new.
func (sets *jobSets) open(s *Scheduler, name string) (*jobSet, error) {
	sets.mu.Lock()
	defer sets.mu.Unlock()
	if i := slices.IndexFunc(sets.all, func(set *jobSet) bool { return set.name == name }); i >= 0 {
		return sets.all[i], nil
	}
	if len(sets.all) == maxSets {
		return nil, &FieldError{
			Field:   "name",
			Problem: fmt.Sprintf("the scheduler already declares %d sets", maxSets),
			Remedy:  "combine the jobs into fewer sets",
		}
	}
	set := &jobSet{scheduler: s, name: name, id: records.ShortHash([]byte(name)), busy: make(chan struct{}, 1)}
	sets.all = append(sets.all, set)
	if sets.duties != nil {
		sets.duties.Start(set.duty())
	}
	return set, nil
}

// list returns the sets. The slice is only ever appended to, so the caller needs no lock.
func (sets *jobSets) list() []*jobSet {
	sets.mu.Lock()
	defer sets.mu.Unlock()
	return sets.all
}

// find returns the named set, or nil.
func (sets *jobSets) find(name string) *jobSet {
	all := sets.list()
	if i := slices.IndexFunc(all, func(set *jobSet) bool { return set.name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// finish removes and renames the jobs that Sync has left to Run, before the pod can claim them. After a
// failure, the set's duty tries again.
func (sets *jobSets) finish(ctx context.Context) {
	for _, set := range sets.list() {
		if set.lock(ctx) != nil {
			return
		}
		var result SyncResult
		var err error
		if set.deferred {
			result, err = set.reconcile(ctx)
		}
		set.unlock()
		if result.Jobs != nil {
			set.declared.Load().opts.Report(result, err)
		}
	}
}

// hashes returns the value of fleet.Info.Sets.
func (sets *jobSets) hashes() map[string]string {
	var hashes map[string]string
	for _, set := range sets.list() {
		if d := set.declared.Load(); d != nil {
			hashes = lazymap.Set(hashes, set.id, d.hash)
		}
	}
	return hashes
}

// maintain starts a duty for each set, including the sets that are declared later.
func (sets *jobSets) maintain(duties *duty.Runner) {
	sets.mu.Lock()
	defer sets.mu.Unlock()
	sets.duties = duties
	for _, set := range sets.all {
		duties.Start(set.duty())
	}
}

const (
	syncSessionPoll = 50 * time.Millisecond // how often a set's duty checks whether the pod has a session yet
	syncEpochPoll   = time.Second           // how often it checks for a new epoch afterwards
)

// duty checks the set whenever a check is due or the pod adopts a new epoch. It makes no checks
// while the pod has no session, because other pods cannot see the pod's declaration then.
func (set *jobSet) duty() duty.Duty {
	known := "" // the epoch of the latest check
	check := func(ctx context.Context) time.Duration {
		if set.lock(ctx) != nil {
			return syncEpochPoll
		}
		d := set.declared.Load()
		epoch := set.scheduler.Epoch()
		due := epoch != known || set.scheduler.clock.Now().Mono >= set.checkAt
		if d == nil || !due {
			set.unlock()
			return syncEpochPoll
		}
		known = epoch
		wasSuperseded := set.superseded
		wasFailing := set.failing
		result, err := set.reconcile(ctx)
		failed := err != nil && result.Jobs == nil
		set.failing = failed
		set.unlock()

		newlySuperseded := result.Superseded && !wasSuperseded
		newlyFailing := failed && !wasFailing && ctx.Err() == nil
		if result.Jobs != nil || newlySuperseded || newlyFailing {
			d.opts.Report(result, err)
		}
		return syncEpochPoll
	}
	return duty.Duty{On: duty.PodsWithSession, Interval: syncSessionPoll, Run: check}
}
