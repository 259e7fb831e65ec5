package migrate

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// A full store cannot seal a record, so an evacuation deletes the record instead. A copy in the
// target's escrow survives an interruption between that deletion and the delivery. No pod reads the
// escrow.

// An escrow describes a copy. The copy's key is keyspace.EscrowPrefix and the original key. Its
// State is the escrow, a newline and the original State. The JSON names are part of the stored
// format.
type escrow struct {
	Format  int          `json:"f"`
	Move    clock.Micros `json:"escrow"` // ID of the move; 0 if the record is absent or only holds history
	At      clock.Micros `json:"at"`
	Version uint64       `json:"v"` // of the original record
	Stripe  int          `json:"s,omitempty"`
	Queue   string       `json:"q,omitempty"`
	Due     clock.Micros `json:"d,omitempty"`
}

// An escrowed is a decoded copy.
type escrowed struct {
	escrow

	parcel *parcel
}

func decodeEscrowed(rec *storetype.Record) escrowed {
	var c escrowed
	head, state, _ := bytes.Cut(rec.State, []byte{'\n'})
	if meta.IsSealed(head) || json.Unmarshal(head, &c.escrow) != nil {
		return escrowed{}
	}
	key := strings.TrimPrefix(rec.Key, keyspace.EscrowPrefix)
	c.parcel = newParcel(&storetype.Record{
		Key:    key,
		Stripe: c.Stripe,
		Queue:  c.Queue,
		Due:    c.Due.Time(),
		Spec:   rec.Spec,
		State:  state,
	})
	c.parcel.seal = &meta.Seal{Move: c.Move, At: c.At}
	return c
}

// replacedBy reports whether a client has created the job p in the source after the original was
// deleted.
func (c *escrowed) replacedBy(p *parcel) bool {
	return p.state.Transit.Waits() && !c.parcel.state.Transit.Waits()
}

// originalLeft reports whether the copied record has left the source, which now holds original
// under its key.
func (c *escrowed) originalLeft(original *parcel) bool {
	if original.rec.Version == 0 || c.replacedBy(original) {
		return true
	}
	if original.seal == nil {
		return false
	}
	placeholder := original.seal.Move == 0
	return placeholder || original.rec.Version == c.Version
}

// deposit writes copies of the parcels into the target's escrow. It returns the parcels whose
// current version the escrow holds.
func (m *migrator) deposit(ctx context.Context, parcels []*parcel) ([]*parcel, error) {
	keys := make([]string, len(parcels))
	copies := make([]*parcel, len(parcels))
	byKey := map[string]*parcel{}
	for i, p := range parcels {
		keys[i] = keyspace.EscrowPrefix + p.rec.Key
		copies[i] = &parcel{rec: storetype.Record{Key: keys[i]}, history: withKey(p.history, keys[i])}
		byKey[keys[i]] = p
	}

	outdated := func(rec *storetype.Record) bool {
		c, p := decodeEscrowed(rec), byKey[rec.Key]
		if c.Move < m.move.PeerFull { // there is no copy, or it belongs to an earlier evacuation
			return true
		}
		return c.Version < p.rec.Version && !c.replacedBy(p)
	}
	ifOutdated := func(_ context.Context, rec *storetype.Record, part []storetype.Entry) ([]storetype.Entry, error) {
		if !outdated(rec) {
			return nil, nil
		}
		return part, nil
	}
	err := m.to.stage(ctx, copies, storetype.MaxEntries/2, ifOutdated)
	if err != nil {
		return nil, err
	}

	refused := map[*parcel]bool{}
	err = m.to.updateKeys(ctx, keys, func(i int, rec *storetype.Record) (*storetype.Op, error) {
		p := parcels[i]
		if !outdated(rec) {
			refused[p] = decodeEscrowed(rec).Version != p.rec.Version
			return storeio.NoWrite()
		}
		head := escrow{
			Format:  meta.MigratingFormat,
			Move:    m.move.ID,
			At:      m.from.now(),
			Version: p.rec.Version,
			Stripe:  p.rec.Stripe,
			Queue:   p.rec.Queue,
			Due:     clock.FromTime(p.rec.Due),
		}
		if p.seal != nil {
			head.At = p.seal.At
		}
		state := slices.Concat(format.MarshalPlain(&head), []byte{'\n'}, p.rec.State)
		return &storetype.Op{New: storetype.Record{Spec: p.rec.Spec, State: state}, History: copies[i].history}, nil
	})
	return slices.DeleteFunc(slices.Clone(parcels), func(p *parcel) bool { return refused[p] }), err
}

// withKey returns a copy of a history for the record with the given key.
func withKey(history []storetype.Entry, key string) []storetype.Entry {
	history = slices.Clone(history)
	for i := range history {
		history[i].Key = key
	}
	return history
}

// collectAll calls collect for every copy in the target's escrow.
func (m *migrator) collectAll(ctx context.Context) error {
	for page, err := range m.to.pages(ctx, storetype.ListQuery{Prefix: keyspace.EscrowPrefix}) {
		if err != nil {
			return err
		}
		keys := storeio.KeysOf(page)
		for i := range keys {
			keys[i] = strings.TrimPrefix(keys[i], keyspace.EscrowPrefix)
		}
		if err := m.collect(ctx, keys); err != nil {
			return err
		}
	}
	return nil
}

// collect delivers the copies of those records that have left the source, and deletes outdated
// copies. It keeps the copy of an unchanged record, because another migrator may be about to delete
// that record.
func (m *migrator) collect(ctx context.Context, keys []string) error {
	// The originals are read first, because a copy is final once its original is gone.
	originals, err := m.from.Get(ctx, storetype.GetQuery{Keys: keys})
	if err != nil {
		return err
	}
	escrowKeys := make([]string, len(keys))
	for i, key := range keys {
		escrowKeys[i] = keyspace.EscrowPrefix + key
	}
	recs, err := m.to.Get(ctx, storetype.GetQuery{Keys: escrowKeys, Spec: true})
	if err != nil {
		return err
	}
	move, err := m.to.recentMove(ctx)
	if err != nil || !move.Evacuating() {
		return err
	}

	var ready []*parcel
	var done []storetype.Record
	for i := range recs {
		c, original := decodeEscrowed(&recs[i]), newParcel(&originals[i])
		switch {
		case c.Move == 0:
			continue
		case c.Move < move.PeerFull: // a stalled migrator has written it after an earlier evacuation
		case c.originalLeft(original):
			ready = append(ready, c.parcel)
		case original.rec.Version <= c.Version:
			continue
		}
		done = append(done, recs[i])
	}

	jobs, err := m.receiveEscrowed(ctx, ready)
	if err != nil {
		return err
	}
	if err := m.collisionError(); err != nil {
		return err
	}
	m.moved.Add(int64(jobs))
	_, err = m.to.deleteUnchanged(ctx, done)
	return err
}

// receiveEscrowed delivers parcels from the store's own escrow, and counts the jobs among them.
func (r *receiver) receiveEscrowed(ctx context.Context, parcels []*parcel) (jobs int, err error) {
	for _, p := range parcels {
		if p.holdsJob() {
			jobs++
		}
		p.historyKey = keyspace.EscrowPrefix + p.rec.Key
	}
	for batch, err := range r.withHistory(ctx, parcels) {
		if err == nil {
			err = r.receive(ctx, batch)
		}
		if err != nil {
			return 0, err
		}
	}
	return jobs, nil
}

// takeEscrow empties the escrow of an abandoned move. The source may have run the jobs since they
// were copied, so they arrive as in a restore. It returns the number of jobs.
func (e *endpoint) takeEscrow(ctx context.Context, move *meta.Move) (jobs int, err error) {
	r, err := newReceiver(ctx, e, move, nil)
	if err != nil {
		return 0, err
	}
	r.prepare = (&restorer{receiver: r}).prepare
	for page, err := range e.pages(ctx, storetype.ListQuery{Prefix: keyspace.EscrowPrefix, Spec: true}) {
		if err != nil {
			return jobs, err
		}
		var parcels []*parcel
		for i := range page {
			if c := decodeEscrowed(&page[i]); c.Move >= move.PeerFull {
				parcels = append(parcels, c.parcel)
			}
		}
		n, err := r.receiveEscrowed(ctx, parcels)
		jobs += n
		if err == nil {
			_, err = e.deleteUnchanged(ctx, page)
		}
		if err != nil {
			return jobs, err
		}
	}
	return jobs, nil
}
