package core

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// A receiver writes parcels into the target of a migration or a restore. Delivering a parcel again
// has no effect.
type receiver struct {
	*endpoint

	move      *move
	incidents *pendingIncidents

	// prepare adapts a job to the target before it is written. It may be called more than once.
	prepare func(*arrival) error

	kept atomic.Int64 // jobs that the target has independently

	mu         sync.Mutex
	collisions map[string]bool // IDs of those jobs, except for exact copies
}

func newReceiver(ctx context.Context, target *endpoint, mv *move, prepare func(*arrival) error) (*receiver, error) {
	incidents, err := newPendingIncidents(ctx, target)
	return &receiver{endpoint: target, move: mv, incidents: incidents, prepare: prepare, collisions: map[string]bool{}}, err
}

// An arrival is a job as it will be written to the target.
type arrival struct {
	Record

	from    *parcel
	st      state
	history []Entry
}

// receive writes the parcels whose records the target does not have yet.
func (r *receiver) receive(ctx context.Context, parcels []*parcel) error {
	recs := make([]Record, len(parcels))
	for i, p := range parcels {
		p.history = append(r.incidents.take(p.rec.Key), p.history...)
		if recs[i] = r.absent(p.rec.Key); !p.isJob() && p.rec.Stripe == 0 {
			recs[i].Stripe = 0 // not every record uses StripeOf
		}
	}
	if err := r.stage(ctx, parcels, MaxEntries/2, r.unlessPresent); err != nil {
		return err
	}
	return r.updateRecords(ctx, recs, func(i int, cur *Record) (*Op, error) {
		p := parcels[i]
		switch r.occupant(cur) {
		case superseding:
			return nil, errSuperseded
		case unrelated:
			return r.meet(p, newParcel(cur))
		case vacant, waiting:
			return r.arrive(p, cur)
		case delivered:
		}
		return noWrite()
	})
}

// meet handles a parcel whose key the target uses independently, for the record here.
func (r *receiver) meet(p, here *parcel) (*Op, error) {
	switch {
	case !p.isJob() || p.deleted():
		return noWrite()
	case here.readable && p.st.Transit.waits():
		// The job was still waiting for its counterpart when the move was reversed.
		return r.editOwn(here, func(a *arrival) error { return r.merge(a, p) })
	case here.readable && here.st.Mode == modeDeleted && r.move.Role == MigrationRestore &&
		p.readable && p.st.Mode != modeDeleted && !strings.Contains(p.rec.Key, taskMark):
		// The deleted job still has runs, so its state must stay.
		return r.editOwn(here, func(a *arrival) error { return r.redefine(a, p) })
	}
	r.kept.Add(1)
	if !bytes.Equal(here.rec.State, p.rec.State) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.collisions[strings.TrimPrefix(p.rec.Key, jobPrefix)] = true
	}
	return noWrite()
}

// An occupant describes what the target holds under the key of a parcel.
type occupant int

const (
	vacant      occupant = iota // nothing, a tombstone or an obsolete seal
	waiting                     // a job that waits for the parcel
	delivered                   // the parcel's job, which may have run since
	unrelated                   // a record that the target has independently
	superseding                 // a record that a later move has written
)

func (r *receiver) occupant(cur *Record) occupant {
	if cur.Version == 0 {
		return vacant
	}
	p := newParcel(cur)
	switch t := p.st.Transit.value(); {
	case p.seal != nil && r.move.obsolete(p.seal):
		return vacant
	case p.seal != nil, t.Arrived > r.move.ID:
		return superseding
	case t.Waiting:
		return waiting
	case t.Arrived == r.move.ID && !t.Local:
		return delivered
	case p.deleted():
		return vacant
	}
	return unrelated
}

// A historyFilter returns the entries to write to rec in place of the given part of a history. It may
// return at most twice as many entries.
type historyFilter func(ctx context.Context, rec *Record, part []Entry) ([]Entry, error)

// unlessPresent is a historyFilter that writes nothing to a record that the target already has.
func (r *receiver) unlessPresent(_ context.Context, rec *Record, part []Entry) ([]Entry, error) {
	if o := r.occupant(rec); o == delivered || o == unrelated {
		return nil, nil
	}
	return part, nil
}

// stage writes history entries ahead of their records, until each parcel has at most keep entries
// left. One operation can hold only a part of a long history. stage writes a placeholder for a record
// that does not exist.
func (e *endpoint) stage(ctx context.Context, parcels []*parcel, keep int, filter historyFilter) error {
	placeholder := sealState(&Record{}, 0, 0)
	for {
		parcels = slices.DeleteFunc(slices.Clone(parcels), func(p *parcel) bool { return len(p.history) <= keep })
		if len(parcels) == 0 {
			return nil
		}
		keys, parts := make([]string, len(parcels)), make([][]Entry, len(parcels))
		for i, p := range parcels {
			n := min(len(p.history), MaxEntries/2)
			keys[i], parts[i], p.history = p.rec.Key, p.history[:n], p.history[n:]
		}
		err := e.updateKeys(ctx, keys, func(i int, rec *Record) (*Op, error) {
			entries, err := filter(ctx, rec, parts[i])
			if err != nil || len(entries) == 0 {
				return nil, err
			}
			op := rewrite(rec, rec.State)
			op.History = entries
			if rec.Version == 0 {
				op.New.State = placeholder
			}
			return op, nil
		})
		if err != nil {
			return err
		}
	}
}

// arrive returns the operation that replaces cur with the parcel.
func (r *receiver) arrive(p *parcel, cur *Record) (*Op, error) {
	if !p.readable {
		return &Op{New: p.rec, History: p.history}, nil
	}
	a := &arrival{Record: p.rec, from: p, st: p.st, history: slices.Clip(p.history)}
	a.st.Holder, a.st.Transit = "", &transit{Arrived: r.move.ID}
	if p.st.Transit.waits() {
		r.stopWaiting(a, 0)
	}
	if err := r.prepare(a); err != nil {
		return nil, err
	}
	if here := newParcel(cur); here.readable && here.seal == nil {
		if a.st.Token = max(a.st.Token, here.st.Token); here.st.Transit.waits() {
			if err := r.merge(a, here); err != nil {
				return nil, err
			}
		}
	}
	if now := r.now(); a.st.hasOutbox() {
		chain := *a.st.Chain
		chain.RedeliverAt, a.st.Chain, a.Due = now, &chain, now.time()
	}
	a.State = encodeState(&a.st)
	soon := !a.Due.IsZero() && microsOf(a.Due) < r.now()+toMicros(maxSessionTTL)+minute
	return &Op{New: a.Record, History: a.history, Announce: soon && !strings.HasPrefix(a.Queue, taskMark)}, nil
}

// editOwn returns the operation that changes a job of this store, and marks the job as delivered.
func (r *receiver) editOwn(own *parcel, edit func(*arrival) error) (*Op, error) {
	a := &arrival{Record: own.rec, st: own.st}
	t := a.st.Transit.value()
	t.Arrived, t.Local, a.st.Transit = r.move.ID, false, &t
	err := edit(a)
	a.State = encodeState(&a.st)
	return &Op{New: a.Record, History: a.history, Announce: true}, err
}

// merge combines a job with a waiting job that has the same ID. The result has the state of the first
// job and the newer of the two definitions. A waiting task counts as a duplicate.
func (r *receiver) merge(a *arrival, here *parcel) error {
	if a.st.Mode == modeDeleted && len(a.st.Runs) == 0 {
		deleted := a.st
		a.Spec, a.st = here.rec.Spec, here.st
		a.st.Token, a.st.Chain = deleted.Token, deleted.Chain
		r.stopWaiting(a, deleted.Last)
		return nil
	}
	if here.st.SpecRev < a.st.SpecRev || strings.Contains(a.Key, taskMark) {
		return nil
	}
	return r.redefine(a, here)
}

// redefine gives a job the definition and the pause of another job with the same ID.
func (r *receiver) redefine(a *arrival, other *parcel) error {
	sp, err := decodeSpec(other.rec.Spec)
	if err != nil {
		return fmt.Errorf("merge %s: %w", a.Key, err)
	}
	put := event{typ: evPut, job: &sp.Job, source: putSource{name: sp.Source, past: true}}
	if other.st.Mode == modePaused {
		put.source.paused = &Paused{Reason: other.st.PauseReason, Until: other.st.Until.time()}
	}
	return r.advance(a, alive, put)
}

// advance applies state transitions to an arriving job until the events are done. owners is the
// liveness of the sessions that hold its claims.
func (r *receiver) advance(a *arrival, owners liveness, events ...event) error {
	sp, err := decodeSpec(a.Spec)
	if err != nil {
		return fmt.Errorf("%s: %w", a.Key, err)
	}
	now := r.now()
	env := stepEnv{
		Now: now, Since: now, TTL: toMicros(maxSessionTTL), Move: r.move,
		Alive: func(string) liveness { return owners }, Held: func(string) bool { return false }, NextClaim: func() string { return "" },
	}
	var ended []endedRun
	for more := true; more; more = len(events) > 0 {
		var ef effects
		if a.st, ef = step(sp, a.st, events, env); ef.Err != nil {
			return fmt.Errorf("%s: %w", a.Key, ef.Err)
		}
		if sp, events, ended = ef.specOr(sp), ef.Remaining, append(ended, ef.Ended...); ef.Spec != nil {
			if a.Spec, err = encodeSpec(sp); err != nil {
				return err
			}
		}
		a.Queue, a.Due = cmp.Or(ef.Queue, sp.queue()), ef.Due.time()
	}
	a.history = append(a.history, historyOf(sp, ended, noPod)...)
	a.history = a.history[max(0, len(a.history)-MaxEntries):]
	return nil
}
