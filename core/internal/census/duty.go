package census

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
	"github.com/belfry-io/belfry/core/internal/pod"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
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

	censusHints   = 2 * storetype.MaxBatch // changed jobs that are read in one round; further ones only speed up the pass
	censusRecheck = 100                    // listed jobs that are read again in one round
)

// inbox collects change notifications for the census.
type inbox struct {
	wake chan struct{}

	mu      sync.Mutex
	changed map[string]bool // keys of jobs; nil unless this pod maintains the census
	dropped int
}

// note processes the key of a change notification.
func (in *inbox) note(key string) {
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
func (in *inbox) swap(next map[string]bool) (changed map[string]bool, dropped int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	changed = in.changed
	dropped = in.dropped
	in.changed = next
	in.dropped = 0
	return changed, dropped
}

// A Maintainer is a pod's part in the census.
type Maintainer struct {
	client  *storeio.Client
	status  *pod.Status
	stripes int
	inbox   inbox
}

// NewMaintainer returns the Maintainer of the pod with the given status.
func NewMaintainer(client *storeio.Client, status *pod.Status, stripes int) *Maintainer {
	return &Maintainer{client: client, status: status, stripes: stripes, inbox: inbox{wake: make(chan struct{}, 1)}}
}

// Changed processes the key of a change notification.
func (m *Maintainer) Changed(key string) { m.inbox.note(key) }

// Duty maintains the census whenever it exists and no other live pod maintains it (R32). The
// record names its holder, because a pass must not change hands whenever a pod joins.
func (m *Maintainer) Duty() duty.Duty {
	return duty.Duty{On: duty.ClaimingPods, Interval: fleet.HeartbeatInterval, Wake: m.inbox.wake, Run: m.takeCensus}
}

// takeCensus maintains the census for as long as this pod may. It returns when to try again.
func (m *Maintainer) takeCensus(ctx context.Context) time.Duration {
	recs, err := m.client.Store.Get(ctx, storetype.GetQuery{Keys: []string{keyspace.CensusKey}, Spec: true})
	if err != nil {
		m.status.Store.Failed(err)
		return censusRound
	}
	c, err := Decode(&recs[0])
	if c == nil || err != nil {
		return censusAbsent
	}

	status := m.status.Duty()
	heldByOther := c.Holder != status.Session && status.View.Liveness(c.Holder) == step.Alive
	if heldByOther && m.client.Clock.StoreTime()-c.Saved < clock.Minute {
		return censusStandby
	}

	t := &censusTaker{host: m, Census: c, incidentsSince: c.Saved - step.IncidentOverlap}
	if c.Holder == "" {
		t.incidentsSince = 0
	}
	c.Holder = status.Session
	c.Pass.Began = max(c.Pass.Began, 1)
	t.dirty = true
	m.inbox.swap(map[string]bool{})
	defer m.inbox.swap(nil)

	err = t.save(ctx)
	for err == nil && status.Claiming && status.Session == c.Holder {
		err = t.round(ctx)
		status = m.status.Duty()
	}
	return censusRound
}

// A censusTaker is the state of the pod that maintains the census.
type censusTaker struct {
	*Census

	host           *Maintainer
	dirty          bool          // the result has changed since it was saved
	incidentsSince clock.Micros  // incidents from this time on have not been processed
	credit         time.Duration // time that the pass may still use
	rechecked      int           // position among the listed jobs
}

// errCensusEnded means that the store is small enough to need no census.
var errCensusEnded = errors.New("the census is not needed")

// round updates the lists, continues the pass and waits for the next round.
func (t *censusTaker) round(ctx context.Context) error {
	began := t.host.client.Clock.Now().Mono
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

	if t.dirty || t.host.client.Clock.StoreTime()-t.Saved >= censusSave {
		if err := t.save(ctx); err != nil {
			return err
		}
	}
	ctxtime.Sleep(ctx, censusRound-(t.host.client.Clock.Now().Mono-began))
	return ctx.Err()
}

// follow classifies the jobs that clients have changed or that had an incident. It also classifies
// a few listed jobs, because a recovery is not announced.
func (t *censusTaker) follow(ctx context.Context) error {
	keys, dropped := t.host.inbox.swap(map[string]bool{})
	announced := maps.Clone(keys)
	failed, newest, more, err := IncidentKeys(ctx, t.host.client.Store, t.incidentsSince)
	if err != nil {
		return err
	}
	// An incident can be stored after a newer one, so the most recent ones are read again next round.
	settled := t.host.client.Clock.StoreTime() - step.IncidentOverlap
	processed := min(newest+1, settled)
	t.incidentsSince = max(t.incidentsSince, processed)
	t.Changes += dropped
	if more {
		t.Changes += len(failed)
	}

	for _, key := range slices.Concat(failed, t.nextListed()) {
		keys[key] = true
	}
	for page := range slices.Chunk(slices.Sorted(maps.Keys(keys)), storetype.MaxBatch) {
		recs, err := t.host.client.Store.Get(ctx, storetype.GetQuery{Keys: page, Spec: true})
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
	if t.credit <= 0 || t.host.status.Behind() {
		return nil
	}
	from := t.host.client.Clock.Now().Mono
	rest := storetype.ListQuery{Prefix: keyspace.JobPrefix, After: t.After, Limit: storetype.MaxBatch}
	for page, err := range storeio.JobPages(ctx, t.host.client.Store, rest, true) {
		if err != nil {
			return err
		}
		for i := range page {
			_, _, changed := t.Count(&page[i])
			t.dirty = t.dirty || changed
		}
		now := t.host.client.Clock.Now().Mono
		t.After = page[len(page)-1].Key
		t.credit -= max(now-from, censusPageTime)
		from = now
		if t.credit <= 0 {
			return nil
		}
	}

	t.FinishPass(t.host.client.Clock.StoreTime())
	t.dirty = true
	if t.Done.Jobs > Threshold {
		return nil
	}
	_, err := t.host.client.Resolve(ctx, &storetype.Op{Old: t.rec, Delete: true})
	return errors.Join(err, errCensusEnded)
}

// save writes the census. It fails if another pod has written the census in the meantime.
func (t *censusTaker) save(ctx context.Context) error {
	op := t.Op(t.host.client.Clock.StoreTime(), t.host.stripes, t.dirty)
	r, err := t.host.client.Resolve(ctx, &op)
	err = errors.Join(err, r.Err)
	if err == nil {
		t.rec.Version = r.Version
		t.dirty = false
	}
	return err
}
