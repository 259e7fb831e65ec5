package core

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	censusRound   = 2 * time.Second   // interval between the rounds of the pod that maintains the census
	censusSave    = 10 * clock.Second // longest interval between two writes of the census
	censusStandby = 20 * time.Second  // how often the other pods check that the holder is alive
	censusAbsent  = 10 * time.Minute  // how often a pod looks for a census if there is none, in case a notification was lost

	// A pass uses these shares of the time, including the time spent waiting for the store.
	censusIdleShare  = 0.007
	censusHurryShare = 0.3

	censusHints   = 2 * MaxBatch // changed jobs that are read in one round; further ones only speed up the pass
	censusRecheck = 100          // listed jobs that are read again in one round
)

// censusInbox collects change notifications for the census.
type censusInbox struct {
	wake chan struct{}

	mu      sync.Mutex
	changed map[string]bool // keys of jobs; nil unless this pod maintains the census
	dropped int
}

// note processes the key of a change notification.
func (in *censusInbox) note(key string) {
	if key == keyspace.CensusKey {
		clock.Signal(in.wake)
		return
	}
	if !strings.HasPrefix(key, keyspace.JobPrefix) || strings.Contains(key, keyspace.TaskMark) {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case in.changed == nil: // this pod does not maintain the census
	case len(in.changed) < censusHints:
		in.changed[key] = true
	case !in.changed[key]:
		in.dropped++
	}
}

// swap replaces the set of changed keys with next, and returns the previous set.
func (in *censusInbox) swap(next map[string]bool) (changed map[string]bool, dropped int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	changed = in.changed
	dropped = in.dropped
	in.changed = next
	in.dropped = 0
	return changed, dropped
}

// censusDuty maintains the census whenever it exists and no other live pod maintains it (R32). The
// record names its holder, because a pass must not change hands whenever a pod joins.
func (h *podHost) censusDuty() duty.Duty {
	return duty.Duty{On: duty.ClaimingPods, Interval: fleet.HeartbeatInterval, Wake: h.census.wake, Run: h.takeCensus}
}

// takeCensus maintains the census for as long as this pod may. It returns when to try again.
func (h *podHost) takeCensus(ctx context.Context) time.Duration {
	recs, err := h.scheduler.store.Get(ctx, GetQuery{Keys: []string{keyspace.CensusKey}, Spec: true})
	if err != nil {
		h.pod.Status().Store.Failed(err)
		return censusRound
	}
	c, err := decodeCensus(&recs[0])
	if c == nil || err != nil {
		return censusAbsent
	}

	status := h.pod.Status().Duty()
	heldByOther := c.Holder != status.Session && status.View.Liveness(c.Holder) == step.Alive
	if heldByOther && h.scheduler.clock.StoreTime()-c.Saved < clock.Minute {
		return censusStandby
	}

	t := &censusTaker{host: h, census: c, incidentsSince: c.Saved - step.IncidentOverlap}
	if c.Holder == "" {
		t.incidentsSince = 0
	}
	c.Holder = status.Session
	c.Pass.Began = max(c.Pass.Began, 1)
	t.dirty = true
	h.census.swap(map[string]bool{})
	defer h.census.swap(nil)

	err = t.save(ctx)
	for err == nil && status.Claiming && status.Session == c.Holder {
		err = t.round(ctx)
		status = h.pod.Status().Duty()
	}
	return censusRound
}

// A censusTaker is the state of the pod that maintains the census.
type censusTaker struct {
	*census

	host           *podHost
	dirty          bool          // the result has changed since it was saved
	incidentsSince clock.Micros  // incidents from this time on have not been processed
	credit         time.Duration // time that the pass may still use
	rechecked      int           // position among the listed jobs
}

// errCensusEnded means that the store is small enough to need no census.
var errCensusEnded = errors.New("the census is not needed")

// round updates the lists, continues the pass and waits for the next round.
func (t *censusTaker) round(ctx context.Context) error {
	began := t.host.scheduler.clock.Now().Mono
	if err := t.follow(ctx); err != nil {
		return err
	}

	share := censusIdleShare
	if t.Done == nil || t.Hurry || t.manyChanges() {
		share = censusHurryShare
	}
	t.credit = min(t.credit, 0) + time.Duration(share*float64(censusRound))
	if err := t.advance(ctx); err != nil {
		return err
	}

	if t.dirty || t.host.scheduler.clock.StoreTime()-t.Saved >= censusSave {
		if err := t.save(ctx); err != nil {
			return err
		}
	}
	ctxtime.Sleep(ctx, censusRound-(t.host.scheduler.clock.Now().Mono-began))
	return ctx.Err()
}

// follow classifies the jobs that clients have changed or that had an incident. It also classifies
// a few listed jobs, because a recovery is not announced.
func (t *censusTaker) follow(ctx context.Context) error {
	keys, dropped := t.host.census.swap(map[string]bool{})
	announced := maps.Clone(keys)
	failed, newest, more, err := incidentKeys(ctx, t.host.scheduler.store, t.incidentsSince)
	if err != nil {
		return err
	}
	// An incident can be stored after a newer one, so the most recent ones are read again next round.
	settled := t.host.scheduler.clock.StoreTime() - step.IncidentOverlap
	processed := min(newest+1, settled)
	t.incidentsSince = max(t.incidentsSince, processed)
	t.Changes += dropped
	if more {
		t.Changes += len(failed)
	}

	for _, key := range slices.Concat(failed, t.nextListed()) {
		keys[key] = true
	}
	for page := range slices.Chunk(slices.Sorted(maps.Keys(keys)), MaxBatch) {
		recs, err := t.host.scheduler.store.Get(ctx, GetQuery{Keys: page, Spec: true})
		if err != nil {
			return err
		}
		for i := range recs {
			state, spec := step.DecodeRecord(&recs[i])
			changed := t.classify(strings.TrimPrefix(page[i], keyspace.JobPrefix), spec, &state)
			t.dirty = t.dirty || changed
			if announced[page[i]] && t.mayHaveMissed(spec, &state) {
				t.Changes++
			}
		}
	}
	return nil
}

// mayHaveMissed reports whether the counts may lack an announced change of a job. Pods also
// announce changes that do not affect the counts.
//
// A definition counts as missed if it was stored after the last complete pass began. The start of
// the current pass would be too late, because a notification can arrive after the end of the pass
// that missed its job.
func (t *censusTaker) mayHaveMissed(spec *jobdef.Spec, state *step.State) bool {
	counted := cmp.Or(t.Done, &t.Pass).Began
	return spec == nil || state.Mode != step.ModeEnabled || spec.Rev >= uint64(counted)
}

// nextListed returns the keys of the next few listed jobs, in rotation.
func (t *censusTaker) nextListed() []string {
	var ids, keys []string
	for k := range t.Lists {
		ids = append(ids, t.Lists[k].IDs...)
	}
	for range min(len(ids), censusRecheck) {
		t.rechecked = (t.rechecked + 1) % len(ids)
		keys = append(keys, keyspace.JobPrefix+ids[t.rechecked])
	}
	return keys
}

// censusPageTime is the least time that a page costs, so that a fast store also spreads its pass.
const censusPageTime = 5 * time.Millisecond

// advance continues the pass until its credit is used up. Claims take priority.
func (t *censusTaker) advance(ctx context.Context) error {
	if t.credit <= 0 || t.host.pod.Status().Behind() {
		return nil
	}
	from := t.host.scheduler.clock.Now().Mono
	rest := ListQuery{Prefix: keyspace.JobPrefix, After: t.After, Limit: MaxBatch}
	for page, err := range jobPages(ctx, t.host.scheduler.store, rest, true) {
		if err != nil {
			return err
		}
		for i := range page {
			_, _, changed := t.count(&page[i])
			t.dirty = t.dirty || changed
		}
		now := t.host.scheduler.clock.Now().Mono
		t.After = page[len(page)-1].Key
		t.credit -= max(now-from, censusPageTime)
		from = now
		if t.credit <= 0 {
			return nil
		}
	}

	t.finishPass(t.host.scheduler.clock.StoreTime())
	t.dirty = true
	if t.Done.Jobs > MaxSurvey {
		return nil
	}
	_, err := t.host.scheduler.client.Resolve(ctx, &Op{Old: t.rec, Delete: true})
	return errors.Join(err, errCensusEnded)
}

// save writes the census. It fails if another pod has written the census in the meantime.
func (t *censusTaker) save(ctx context.Context) error {
	op := t.op(t.host.scheduler.clock.StoreTime(), t.host.stripes, t.dirty)
	r, err := t.host.scheduler.client.Resolve(ctx, &op)
	err = errors.Join(err, r.Err)
	if err == nil {
		t.rec.Version = r.Version
		t.dirty = false
	}
	return err
}
