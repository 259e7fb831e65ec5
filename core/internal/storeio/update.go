package storeio

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// An Update describes a read-modify-write of some records.
type Update struct {
	Keys []string

	// Known replaces Keys if the caller has already read the records. It is for unguarded updates,
	// because a guard must read the move together with the records.
	Known []storetype.Record

	WithSpec bool // Change needs each record's Spec
	Guard    Guard

	// Server is optional, and returns the name of the store's current server. With it, a change that
	// was computed before a failover is computed again, as a fencing token must be (R1).
	Server func() string

	// Change returns the operation for the i-th record, or nil if the record needs no write. It need
	// not set Op.Old. It is called again after each conflict. move is the store's move, or nil for an
	// unguarded update.
	Change func(i int, rec *storetype.Record, move *meta.Move) (*storetype.Op, error)
}

// A Guard selects how an update takes a migration into account (R33).
type Guard uint8

const (
	// SealedByMove is for records that a migration seals and copies, which is the default for every
	// kind of record. The update fails with ErrMigrated or ErrMigrating if the record belongs to the
	// other store. Any seal that the change function sees is obsolete.
	SealedByMove Guard = iota

	// SharedByFleets is for locks and groups, which both stores use during a migration. The change
	// function decides what the move allows.
	SharedByFleets

	// Unguarded is for the migration's own writes, and for hints that may be left behind.
	Unguarded
)

// admit returns an error if the move forbids a write to rec.
func (g Guard) admit(rec *storetype.Record, move *meta.Move) error {
	if g != SealedByMove {
		return nil
	}
	switch seal, _ := meta.Unseal(rec); {
	case move.Outgoing(), seal != nil && seal.Move > move.IDOrZero():
		return move.MigratedError()
	case seal != nil && !move.Obsolete(seal):
		return errs.ErrMigrating
	}
	return nil
}

// Update is like the method of Conn, for a caller that wants to fail fast.
func (c *Client) Update(ctx context.Context, u Update) error { return c.FailFast().Update(ctx, u) }

// Update changes records with compare-and-set. It resends a write whose response was lost, and
// recognizes a write that had been applied, so that the change is not made twice. Only if another
// client has overwritten that write in between does the change function see its own effect.
//
// The error matches ErrUncertain if the result of a write stays unknown.
func (c *Conn) Update(ctx context.Context, u Update) error {
	if !slices.Contains(u.Keys, keyspace.MetaKey) { // the stripe of any other new record depends on the metadata
		if _, err := c.Client.Initialize(ctx); err != nil {
			return err
		}
	}
	run := newUpdater(c, u)
	for range ctxtime.Backoff(ctx, time.Millisecond, 100*time.Millisecond) {
		if err := run.attempt(ctx); err != nil {
			return err
		}
		if len(run.pending) > 0 {
			continue
		}
		if run.created && u.Guard != Unguarded {
			if err := c.Client.ConfirmCreation(ctx); err != nil {
				return &unconfirmedError{err}
			}
		}
		return nil
	}
	return context.Cause(ctx)
}

// Written reports whether an update that returned err is known to have made all of its writes. An
// update can fail after them, because it must confirm that a migration will find a new record.
func Written(err error) bool {
	_, unconfirmed := errors.AsType[*unconfirmedError](err)
	return err == nil || unconfirmed
}

// An unconfirmedError is the error of an update that has failed after its last write.
type unconfirmedError struct{ error }

func (e *unconfirmedError) Unwrap() error { return e.error }

// An updater is the state of one update.
type updater struct {
	Update
	conn *Conn

	pending   []storetype.Record // the records that have not been changed yet
	positions []int              // the index of each pending record in the update
	current   bool               // pending holds the records' contents, and not just their keys
	readFrom  string             // the server that the contents came from
	move      *meta.Move
	created   bool // a write may have created a record that a migration has to find
}

func newUpdater(c *Conn, u Update) *updater {
	run := &updater{Update: u, conn: c, pending: u.Known, current: len(u.Keys) == 0}
	for _, key := range u.Keys {
		run.pending = append(run.pending, storetype.Record{Key: key})
	}
	for i := range run.pending {
		run.positions = append(run.positions, i)
	}
	return run
}

// attempt writes the pending records until they are done or must be read again. A conflict returns
// the stored record, which is fresher than a read, so most conflicts need neither a read nor a delay.
func (u *updater) attempt(ctx context.Context) error {
	if !u.current {
		if err := u.read(ctx); err != nil {
			return err
		}
	}
	for u.current && len(u.pending) > 0 && ctx.Err() == nil {
		if err := u.write(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (u *updater) read(ctx context.Context) (err error) {
	if u.Server != nil {
		u.readFrom = u.Server() // before the read, so that a failover during the read is noticed
	}
	q := storetype.GetQuery{Keys: KeysOf(u.pending), Spec: u.WithSpec}
	if u.Guard == Unguarded {
		u.pending, err = u.conn.Get(ctx, q)
	} else {
		u.pending, u.move, err = u.conn.GetWithMove(ctx, q)
	}
	u.current = true
	return err
}

// write applies the change to each pending record. The records that were outdated stay pending.
func (u *updater) write(ctx context.Context) error {
	ops, positions, err := u.operations()
	if err != nil {
		return err
	}
	results, err := u.conn.Apply(ctx, ops)
	if err != nil {
		return err
	}
	u.pending = nil
	u.positions = nil
	for i, r := range results {
		mayBeApplied := r.Err == nil || errors.Is(r.Err, ErrResent)
		if mayBeApplied && createsData(&ops[i]) {
			u.created = true
		}
		if r.Err == nil {
			continue
		}
		if u.WithSpec || r.Current.Version == 0 { // the result lacks the Spec, or the whole record
			u.current = false
		}
		r.Current.Key = ops[i].Old.Key
		u.pending = append(u.pending, r.Current)
		u.positions = append(u.positions, positions[i])
	}
	return nil
}

// operations returns the writes that the pending records need, and the position of each.
func (u *updater) operations() (ops []storetype.Op, positions []int, err error) {
	for i := range u.pending {
		rec := &u.pending[i]
		if err := u.Guard.admit(rec, u.move); err != nil {
			return nil, nil, err
		}
		op, err := u.Change(u.positions[i], rec, u.move)
		if err != nil {
			return nil, nil, err
		}
		if op != nil {
			op.Old = *rec
			op.Server = u.readFrom
			ops = append(ops, *op)
			positions = append(positions, u.positions[i])
		}
	}
	return ops, positions, nil
}

// createsData reports whether op stores data under a key that a migration's scan may have passed. An
// entry of the keyspace.IncomingQueue is only a request to the migration.
func createsData(op *storetype.Op) bool {
	vacant := op.Old.Version == 0 || meta.IsSealed(op.Old.State)
	return vacant && !op.Delete && op.New.Queue != keyspace.IncomingQueue
}

// NoWrite is what the change function of an update returns for a record that needs no write.
func NoWrite() (*storetype.Op, error) { return nil, nil } //nolint:nilnil // see above

// Rewrite returns an operation that replaces only the State of a record.
func Rewrite(rec *storetype.Record, state []byte) *storetype.Op {
	return &storetype.Op{New: storetype.Record{Queue: rec.Queue, Due: rec.Due, State: state}}
}
