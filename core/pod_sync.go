package core

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// maxSets is the number of sets that one Scheduler can declare. Each set takes space in the pod's
// heartbeat.
const maxSets = 64

// jobSets holds the sets that a Scheduler has declared with [Scheduler.Sync].
type jobSets struct {
	mu    sync.Mutex
	all   []*jobSet
	added chan struct{} // signals a new set; nil until Run is called
}

// open returns the named set, and adds the set if it is new.
func (sets *jobSets) open(s *Scheduler, name string) (*jobSet, error) {
	sets.mu.Lock()
	defer sets.mu.Unlock()
	if i := slices.IndexFunc(sets.all, func(set *jobSet) bool { return set.name == name }); i >= 0 {
		return sets.all[i], nil
	}
	if len(sets.all) == maxSets {
		return nil, &FieldError{Field: "name", Problem: fmt.Sprintf("the scheduler already declares %d sets", maxSets), Remedy: "combine the jobs into fewer sets"}
	}
	set := &jobSet{s: s, name: name, id: shortHash([]byte(name)), busy: make(chan struct{}, 1)}
	sets.all = append(sets.all, set)
	trySignal(sets.added)
	return set, nil
}

// list returns the sets. The slice is only ever appended to, so the caller needs no lock.
func (sets *jobSets) list() []*jobSet {
	sets.mu.Lock()
	defer sets.mu.Unlock()
	return sets.all
}

// hashes returns the value of podInfo.Sets.
func (sets *jobSets) hashes() map[string]string {
	var hashes map[string]string
	for _, set := range sets.list() {
		if d := set.declared.Load(); d != nil {
			if hashes == nil {
				hashes = map[string]string{}
			}
			hashes[set.id] = d.hash
		}
	}
	return hashes
}

// maintain adds the declarations to the heartbeats of p, which must not be running yet. It also
// checks the sets in the background until ctx ends or stop is called.
func (sets *jobSets) maintain(ctx context.Context, p *pod) (stop func()) {
	self := p.fleet.sessions.self
	p.fleet.sessions.self = func() podInfo {
		info := self()
		info.Sets = sets.hashes()
		return info
	}
	sets.mu.Lock()
	sets.added = make(chan struct{}, 1)
	sets.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for started := 0; ctx.Err() == nil; {
			for _, set := range sets.list()[started:] {
				wg.Go(func() { set.watch(ctx) })
				started++
			}
			select {
			case <-sets.added:
			case <-ctx.Done():
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// watch checks the set whenever a check is due or the pod adopts a new epoch. It makes no checks
// while the pod has no session, because other pods cannot see the pod's declaration then.
func (set *jobSet) watch(ctx context.Context) {
	known := ""
	for wait := 50 * time.Millisecond; ctx.Err() == nil; wait = min(2*wait, time.Second) {
		sleep(ctx, wait)
		if set.s.Session() == "" || set.lock(ctx) != nil {
			continue
		}
		d, epoch := set.declared.Load(), set.s.Epoch()
		if d == nil || epoch == known && set.s.clock.now().mono < set.checkAt {
			set.unlock()
			continue
		}
		known = epoch
		wasSuperseded, wasFailing := set.superseded, set.failing
		result, err := set.reconcile(ctx)
		failed := err != nil && result.Jobs == nil
		set.failing = failed
		set.unlock()
		if result.Jobs != nil || result.Superseded && !wasSuperseded || failed && !wasFailing && ctx.Err() == nil {
			d.opts.Report(result, err)
		}
	}
}
