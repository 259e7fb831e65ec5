package migrate

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// pendingIncidents holds the incidents that the target of a migration or a restore does not have
// yet. A store adds an incident only together with a write of its record, so each incident is
// written when its job arrives.
type pendingIncidents struct {
	mu    sync.Mutex
	byKey map[string][]storetype.Entry
	known map[incidentID]bool // incidents that are pending or in the target
}

// An incidentID identifies an incident in any store. It leaves out the data, which a store may
// shorten.
type incidentID struct {
	key        string
	slot       int
	time, fire clock.Micros
}

func incidentIDOf(e *storetype.Entry) incidentID {
	id := incidentID{key: e.Key, slot: e.Slot, time: clock.FromTime(e.Time)}
	if o, err := step.DecodeOutcome(e.Data); err == nil {
		id.fire = clock.FromTime(o.Fire) // runs that end together can share a slot
	}
	return id
}

// newPendingIncidents notes the incidents that the target has, so that a repeated move does not add
// them again.
func newPendingIncidents(ctx context.Context, target *endpoint) (*pendingIncidents, error) {
	p := &pendingIncidents{byKey: map[string][]storetype.Entry{}, known: map[incidentID]bool{}}
	for page, err := range storeio.LogPages(ctx, target.readLog, storetype.LogQuery{Limit: storetype.MaxBatch}) {
		if err != nil {
			return nil, err
		}
		p.add(page)
	}
	clear(p.byKey)
	return p, nil
}

func (p *pendingIncidents) add(entries []storetype.Entry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range entries {
		if id := incidentIDOf(&e); !p.known[id] {
			e.Incident = true
			p.known[id] = true
			p.byKey[e.Key] = append(p.byKey[e.Key], e)
		}
	}
}

// read adds the source's incidents from the given time on.
func (p *pendingIncidents) read(ctx context.Context, source *endpoint, since clock.Micros) error {
	for page, err := range storeio.LogPages(ctx, source.readLog, storetype.LogQuery{Limit: storeio.PageSize}) {
		if err != nil {
			return err
		}
		p.add(page)
		if clock.FromTime(page[len(page)-1].Time) < since {
			break
		}
	}
	return nil
}

// take removes and returns the incidents of a record.
func (p *pendingIncidents) take(key string) []storetype.Entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	entries := p.byKey[key]
	delete(p.byKey, key)
	return entries
}

// flush writes the incidents that have not arrived with their jobs. For a job that no longer
// exists, it uses a placeholder record and deletes that record again.
func (p *pendingIncidents) flush(ctx context.Context, target *endpoint) error {
	keys := slices.Sorted(maps.Keys(p.byKey))
	parcels := make([]*parcel, len(keys))
	for i, key := range keys {
		parcels[i] = &parcel{rec: storetype.Record{Key: key}, history: p.take(key)}
	}
	if err := target.stage(ctx, parcels, 0, target.keepHistory); err != nil {
		return err
	}
	return target.updateKeys(ctx, keys, func(_ int, rec *storetype.Record) (*storetype.Op, error) {
		if seal, _ := meta.Unseal(rec); seal != nil && seal.Move == 0 {
			return &storetype.Op{Delete: true}, nil
		}
		return storeio.NoWrite()
	})
}

// keepHistory returns the entries that add incidents to the log and leave the history of rec as it
// is. Each incident overwrites a slot of the history, so the slot's present entry is written again
// after it.
func (e *endpoint) keepHistory(ctx context.Context, rec *storetype.Record, incidents []storetype.Entry) ([]storetype.Entry, error) {
	if rec.Version == 0 {
		return incidents, nil
	}
	present := &parcel{rec: *rec}
	err := e.readHistory(ctx, present)
	overwritten := slices.DeleteFunc(present.history, func(entry storetype.Entry) bool {
		return !slices.ContainsFunc(incidents, func(incident storetype.Entry) bool { return incident.Slot == entry.Slot })
	})
	return slices.Concat(incidents, overwritten), err
}

// copyMissingIncidents adds the incidents that only the source has to the target. A job can arrive
// without an incident that is recent but has already left the job's own history.
func copyMissingIncidents(ctx context.Context, source, target *endpoint) error {
	missing, err := missingIncidents(ctx, source, target)
	if err != nil {
		return err
	}
	return missing.flush(ctx, target)
}

// missingIncidents returns the incidents that only the source has.
func missingIncidents(ctx context.Context, source, target *endpoint) (*pendingIncidents, error) {
	missing, err := newPendingIncidents(ctx, target)
	if err != nil {
		return nil, err
	}
	err = missing.read(ctx, source, 0)
	return missing, err
}
