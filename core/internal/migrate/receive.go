package migrate

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// A receiver writes parcels into the target of a migration or a restore. Delivering a parcel again
// has no effect.
type receiver struct {
	*endpoint

	move      *meta.Move
	incidents *pendingIncidents

	// prepare adapts a job to the target before it is written. It may be called more than once.
	prepare func(*arrival) error

	// collide handles a parcel whose key the target uses independently. The default is meet.
	collide func(p, here *parcel) (*storetype.Op, error)

	// redelivered, if set, is called for a parcel whose job has arrived before.
	redelivered func(p, here *parcel)

	replacesUnused bool // a job of the target that has not fired counts as waiting

	kept atomic.Int64 // jobs that the target has independently

	mu         sync.Mutex
	collisions map[string]bool // IDs of those jobs, except for exact copies
}

func newReceiver(ctx context.Context, target *endpoint, move *meta.Move, prepare func(*arrival) error) (*receiver, error) {
	incidents, err := newPendingIncidents(ctx, target)
	r := &receiver{endpoint: target, move: move, incidents: incidents, prepare: prepare, collisions: map[string]bool{}}
	r.collide = r.meet
	return r, err
}

// encoded returns the record of an arrival, with its state.
func (r *receiver) encoded(a *arrival) storetype.Record {
	a.State = step.EncodeState(&a.state)
	if r.move.Role == meta.RoleRestore { // a backup holds JSON, but must fit into a store like its source
		return step.Compact(a.Record)
	}
	return a.Record
}

// An arrival is a job as it will be written to the target.
type arrival struct {
	storetype.Record

	from    *parcel
	state   step.State
	history []storetype.Entry
	skipped []admintype.SkippedRange
}

// receive writes the parcels whose records the target does not have yet.
func (r *receiver) receive(ctx context.Context, parcels []*parcel) error {
	recs := make([]storetype.Record, len(parcels))
	for i, p := range parcels {
		p.history = append(r.incidents.take(p.rec.Key), p.history...)
		recs[i] = r.Absent(p.rec.Key)
		if !p.isJob() && p.rec.Stripe == 0 {
			recs[i].Stripe = 0 // not every record uses StripeOf
		}
	}
	if err := r.stage(ctx, parcels, storetype.MaxEntries/2, r.unlessPresent); err != nil {
		return err
	}
	return r.updateRecords(ctx, recs, func(i int, current *storetype.Record) (*storetype.Op, error) {
		p := parcels[i]
		r.gaps.setSkipped(p.rec.Key, nil) // the first try assumes that the key is vacant
		switch r.occupant(current) {
		case superseding:
			return nil, errSuperseded
		case unrelated:
			return r.collide(p, newParcel(current))
		case vacant, waiting:
			return r.arrive(p, current)
		case delivered: // a repeated delivery has no effect
			if r.redelivered != nil {
				r.redelivered(p, newParcel(current))
			}
		}
		return storeio.NoWrite()
	})
}

// meet handles a parcel whose key the target uses independently, for the record here.
func (r *receiver) meet(p, here *parcel) (*storetype.Op, error) {
	switch {
	case p.rec.Key == keyspace.TicketKey && storeio.LastTicket(&p.rec, r.now()) > storeio.LastTicket(&here.rec, r.now()):
		return storeio.Rewrite(&here.rec, p.rec.State), nil // new tasks must follow those that arrive (R50)
	case !p.holdsJob():
		return storeio.NoWrite()
	case here.readable && p.state.Transit.Waits():
		// The job was still waiting for its counterpart when the move was reversed.
		return r.editOwn(here, func(a *arrival) error { return r.merge(a, p) })
	case r.restoresDeleted(p, here):
		// The deleted job still has runs, so its state must stay.
		return r.editOwn(here, func(a *arrival) error { return r.redefine(a, p) })
	}
	r.kept.Add(1)
	if !bytes.Equal(step.Expand(here.rec).State, step.Expand(p.rec).State) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.collisions[strings.TrimPrefix(p.rec.Key, keyspace.JobPrefix)] = true
	}
	return storeio.NoWrite()
}

// restoresDeleted reports whether p brings back from a backup a job, other than a task, that has
// been deleted here.
func (r *receiver) restoresDeleted(p, here *parcel) bool {
	deletedHere := here.readable && here.state.Mode == step.ModeDeleted
	inBackup := r.move.Role == meta.RoleRestore && p.readable && p.state.Mode != step.ModeDeleted
	return deletedHere && inBackup && !strings.Contains(p.rec.Key, keyspace.TaskMark)
}

// collisionError reports the jobs that could not be delivered.
func (r *receiver) collisionError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.collisions) == 0 {
		return nil
	}
	return fmt.Errorf("%w: the target has its own jobs with these IDs: %s; delete those jobs from the target, then run the command again",
		errs.ErrRefused, format.Abbreviate(slices.Sorted(maps.Keys(r.collisions))))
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

func (r *receiver) occupant(current *storetype.Record) occupant {
	if current.Version == 0 {
		return vacant
	}
	p := newParcel(current)
	switch t := p.state.Transit.OrZero(); {
	case p.seal != nil && r.move.Obsolete(p.seal):
		return vacant
	case p.seal != nil, t.Arrived > r.move.ID:
		return superseding
	case t.Waiting:
		return waiting
	case t.Arrived == r.move.ID && !t.Local:
		return delivered
	case p.deleted():
		return vacant
	case r.awaits(p):
		return waiting
	}
	return unrelated
}

// awaits reports whether a job of the target takes the state of an arriving job with its ID.
func (r *receiver) awaits(here *parcel) bool {
	return here.state.Transit.Waits() || r.replacesUnused && here.unused() && !here.ofNotifier()
}

// A historyFilter returns the entries to write to rec in place of the given part of a history. It
// may return at most twice as many entries.
type historyFilter func(ctx context.Context, rec *storetype.Record, part []storetype.Entry) ([]storetype.Entry, error)

// unlessPresent is a historyFilter that writes nothing to a record that the target already has.
func (r *receiver) unlessPresent(_ context.Context, rec *storetype.Record, part []storetype.Entry) ([]storetype.Entry, error) {
	if o := r.occupant(rec); o == delivered || o == unrelated {
		return nil, nil
	}
	return part, nil
}

// stage writes history entries ahead of their records, until each parcel has at most keep entries
// left. One operation can hold only a part of a long history. stage writes a placeholder for a
// record that does not exist.
func (e *endpoint) stage(ctx context.Context, parcels []*parcel, keep int, filter historyFilter) error {
	placeholder := meta.SealState(&storetype.Record{}, 0, 0)
	for {
		parcels = slices.DeleteFunc(slices.Clone(parcels), func(p *parcel) bool { return len(p.history) <= keep })
		if len(parcels) == 0 {
			return nil
		}

		keys := make([]string, len(parcels))
		parts := make([][]storetype.Entry, len(parcels))
		for i, p := range parcels {
			n := min(len(p.history), storetype.MaxEntries/2)
			keys[i] = p.rec.Key
			parts[i] = p.history[:n]
			p.history = p.history[n:]
		}
		err := e.updateKeys(ctx, keys, func(i int, rec *storetype.Record) (*storetype.Op, error) {
			entries, err := filter(ctx, rec, parts[i])
			if err != nil || len(entries) == 0 {
				return nil, err
			}
			op := storeio.Rewrite(rec, rec.State)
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

// arrive returns the operation that replaces current with the parcel.
func (r *receiver) arrive(p *parcel, current *storetype.Record) (*storetype.Op, error) {
	if !p.readable {
		return &storetype.Op{New: p.rec, History: p.history}, nil
	}

	a := &arrival{Record: p.rec, from: p, state: p.state, history: slices.Clip(p.history)}
	a.state.Holder = ""
	a.state.Transit = &step.Transit{Arrived: r.move.ID}
	if p.state.Transit.Waits() {
		r.stopWaiting(a, 0)
	}
	if err := r.prepare(a); err != nil {
		return nil, err
	}

	if here := newParcel(current); here.readable && here.seal == nil {
		a.state.Token = max(a.state.Token, here.state.Token)
		if r.awaits(here) {
			if err := r.merge(a, here); err != nil {
				return nil, err
			}
		}
	}

	if now := r.now(); a.state.HasOutbox() && !step.InLane(&a.Record) {
		chain := *a.state.Chain
		chain.RedeliverAt = now
		a.state.Chain = &chain
		a.Due = now.Time()
	}

	r.gaps.setSkipped(a.Key, a.skipped)
	soon := !a.Due.IsZero() && clock.FromTime(a.Due) < r.now()+clock.FromDuration(step.MaxSessionTTL)+clock.Minute
	announce := step.InLane(&a.Record) || soon && !strings.HasPrefix(a.Queue, keyspace.TaskMark)
	return &storetype.Op{New: r.encoded(a), History: a.history, Announce: announce}, nil
}

// editOwn returns the operation that changes a job of this store, and marks the job as delivered.
func (r *receiver) editOwn(own *parcel, edit func(*arrival) error) (*storetype.Op, error) {
	a := &arrival{Record: own.rec, state: own.state}
	t := a.state.Transit.OrZero()
	t.Arrived = r.move.ID
	t.Local = false
	a.state.Transit = &t
	err := edit(a)
	return &storetype.Op{New: r.encoded(a), History: a.history, Announce: true}, err
}

// merge combines a job with a waiting job that has the same ID. The result has the state of the
// first job and the newer of the two definitions. A waiting task counts as a duplicate.
func (r *receiver) merge(a *arrival, here *parcel) error {
	if a.state.Mode == step.ModeDeleted && len(a.state.Runs) == 0 {
		deleted := a.state
		a.Spec = here.rec.Spec
		a.state = here.state
		a.state.Token = deleted.Token
		a.state.Chain = deleted.Chain
		r.stopWaiting(a, deleted.Last)
		return nil
	}
	if here.state.SpecRev < a.state.SpecRev || strings.Contains(a.Key, keyspace.TaskMark) {
		return nil
	}
	return r.redefine(a, here)
}

// redefine gives a job the definition and the pause of another job with the same ID.
func (r *receiver) redefine(a *arrival, other *parcel) error {
	spec, err := jobdef.DecodeRecord(&other.rec)
	if err != nil {
		return fmt.Errorf("merge %s: %w", a.Key, err)
	}
	put := step.Event{Type: step.EventPut, Job: &spec.Job, Source: step.SourceOf(spec)}
	put.Source.Past = true
	if other.state.Mode == step.ModePaused {
		put.Source.Paused = &jobtype.Paused{Reason: other.state.PauseReason, Until: other.state.Until.Time()}
	}
	return r.advance(a, step.Alive, put)
}

// advance applies state transitions to an arriving job until the events are done. owners is the
// liveness of the sessions that hold its claims.
func (r *receiver) advance(a *arrival, owners step.Liveness, events ...step.Event) error {
	return r.advanceAt(r.now(), a, owners, events...)
}

// advanceAt is like advance, at the given time.
func (r *receiver) advanceAt(now clock.Micros, a *arrival, owners step.Liveness, events ...step.Event) error {
	spec, err := jobdef.DecodeRecord(&a.Record)
	if err != nil {
		return fmt.Errorf("%s: %w", a.Key, err)
	}
	env := step.Env{
		Now:       now,
		Since:     now,
		TTL:       clock.FromDuration(step.MaxSessionTTL),
		Move:      r.move,
		Alive:     func(string) step.Liveness { return owners },
		Held:      func(string) bool { return false },
		NextClaim: func() string { return "" },
	}

	var ended []step.EndedRun
	for {
		var effects step.Effects
		a.state, effects = step.Apply(spec, a.state, events, env)
		if effects.Err != nil {
			return fmt.Errorf("%s: %w", a.Key, effects.Err)
		}
		spec = effects.SpecOr(spec)
		events = effects.Remaining
		ended = append(ended, effects.Ended...)
		if effects.Spec != nil {
			a.Spec, err = step.EncodeSpec(spec, &a.state)
			if err != nil {
				return err
			}
		}
		a.Queue = cmp.Or(effects.Queue, spec.QueueName())
		a.Due = effects.Due.Time()
		if len(events) == 0 {
			break
		}
	}

	a.skipped = append(a.skipped, skippedAmong(&spec.Job, ended)...)
	a.history = append(a.history, step.HistoryOf(spec, ended, step.NoPod)...)
	a.history = a.history[max(0, len(a.history)-storetype.MaxEntries):]
	return nil
}
