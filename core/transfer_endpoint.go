package core

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

// An endpoint is a store that takes part in a backup, a restore or a migration. Its methods work on
// batches of records and retry temporary errors.
type endpoint struct {
	*Scheduler

	stripes int
	epoch   string
}

// newEndpoint connects to the store of s and learns its time.
func newEndpoint(ctx context.Context, s *Scheduler) (*endpoint, error) {
	if err := requireAdmin(ctx); err != nil {
		return nil, err
	}
	e := &endpoint{Scheduler: s}
	err := e.retry(ctx, func(ctx context.Context) (err error) {
		if e.stripes, err = s.stripeCount(ctx); err != nil {
			return err
		}
		_, env, err := s.clientEnv(ctx)
		e.epoch = env.Epoch
		return err
	})
	return e, err
}

func (e *endpoint) now() micros { return e.clock.storeTime() }

const (
	transferCallTimeout = 10 * time.Second // time limit of one call to a store
	transferPatience    = 30 * time.Second // how long a store may keep failing

	transferBatch      = 500     // records in one write
	transferBatchBytes = 2 << 20 // bytes in one write, unless it has only one record
)

// retry repeats call until it succeeds, fails permanently or has failed for transferPatience.
func (e *endpoint) retry(ctx context.Context, call func(context.Context) error) error {
	began := e.clock.now().mono
	for wait := 10 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		once, cancel := context.WithTimeout(ctx, transferCallTimeout)
		err := call(once)
		cancel()
		if errors.Is(err, ErrFull) {
			return &fullError{e, err}
		}
		permanent := slices.ContainsFunc([]error{ErrEpoch, ErrClosed, ErrRefused, ErrInvalid, ErrFormat}, func(p error) bool { return errors.Is(err, p) })
		if err == nil || permanent || e.clock.now().mono-began > transferPatience {
			return err
		}
		if sleep(ctx, wait); ctx.Err() != nil {
			return errors.Join(ctx.Err(), err)
		}
	}
}

// query runs a read with retries.
func query[Q, R any](ctx context.Context, e *endpoint, read func(context.Context, Q) (R, error), q Q) (result R, err error) {
	err = e.retry(ctx, func(ctx context.Context) (err error) {
		result, err = read(ctx, q)
		return err
	})
	return result, err
}

// absent returns the record that stands for a key that does not exist.
func (e *endpoint) absent(key string) Record {
	return Record{Key: key, Stripe: StripeOf(key, e.stripes)}
}

// get reads any number of records.
func (e *endpoint) get(ctx context.Context, q GetQuery) ([]Record, error) {
	all := make([]Record, 0, len(q.Keys))
	for keys := range slices.Chunk(q.Keys, transferBatch) {
		recs, err := query(ctx, e, e.store.Get, GetQuery{Keys: keys, Spec: q.Spec})
		if err != nil {
			return nil, err
		}
		for i := range recs {
			if recs[i].Version == 0 {
				recs[i] = e.absent(keys[i])
			}
		}
		all = append(all, recs...)
	}
	return all, nil
}

// pages returns an iterator over the records with a key prefix.
func (e *endpoint) pages(ctx context.Context, q ListQuery) iter.Seq2[[]Record, error] {
	q.Limit = MaxBatch
	return listPages(ctx, func(ctx context.Context, q ListQuery) ([]Record, error) { return query(ctx, e, e.store.List, q) }, q)
}

// sharedPages returns an iterator over the durable records that are not jobs. A new kind of record
// is included unless it is added to the exceptions here.
func (e *endpoint) sharedPages(ctx context.Context) iter.Seq2[[]Record, error] {
	excluded := []string{jobPrefix, outputPrefix, SessionPrefix, escrowPrefix}
	prefixOf := func(key string) int {
		return slices.IndexFunc(excluded, func(p string) bool { return strings.HasPrefix(key, p) })
	}
	list := func(ctx context.Context, q ListQuery) ([]Record, error) {
		if i := prefixOf(q.After); i >= 0 {
			q.After = max(q.After, excluded[i]+"\U0010FFFF") // skips the rest of that range
		}
		return query(ctx, e, e.store.List, q)
	}
	return func(yield func([]Record, error) bool) {
		for recs, err := range listPages(ctx, list, ListQuery{Limit: listPage, Spec: true}) {
			recs = slices.DeleteFunc(recs, func(r Record) bool { return r.Key == metaKey || r.Key == censusKey || prefixOf(r.Key) >= 0 })
			if err == nil && len(recs) == 0 {
				continue
			}
			if !yield(recs, err) {
				return
			}
		}
	}
}

// indexed returns up to limit entries of an index queue that are due before to, after the entry at
// the cursor. It advances the cursor, and resets it at the end of the range.
func (e *endpoint) indexed(ctx context.Context, cursor *DueQuery, to micros, limit int) ([]Record, error) {
	q := *cursor
	q.To, q.Limit = to.time(), limit
	recs, err := query(ctx, e, func(ctx context.Context, q DueQuery) ([]Record, error) {
		for page, err := range indexPages(ctx, e.store, e.stripes, q) {
			return page, err
		}
		return nil, nil
	}, q)
	if cursor.From, cursor.AfterKey = (time.Time{}), ""; len(recs) > 0 {
		cursor.From, cursor.AfterKey = recs[len(recs)-1].Due, recs[len(recs)-1].Key
	}
	return recs, err
}

// apply sends any number of operations on distinct keys, and resends each until its result is
// definite. It reports which operations were applied. The others had a version conflict, possibly
// with their own earlier transmission.
func (e *endpoint) apply(ctx context.Context, ops []Op) ([]bool, error) {
	applied := make([]bool, len(ops))
	for from := 0; from < len(ops); {
		var pending []int
		for size := 0; from < len(ops) && len(pending) < transferBatch && (size == 0 || size+ops[from].size() <= transferBatchBytes); from++ {
			pending, size = append(pending, from), size+ops[from].size()
		}
		err := e.retry(ctx, func(ctx context.Context) (err error) {
			pending, err = e.send(ctx, ops, pending, applied)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return applied, nil
}

// send sends the selected operations once, and returns those that have no definite result.
func (e *endpoint) send(ctx context.Context, ops []Op, selected []int, applied []bool) (rest []int, err error) {
	batch := make([]Op, len(selected))
	for k, i := range selected {
		batch[k] = ops[i]
		batch[k].Old.Spec, batch[k].Old.State = nil, nil
	}
	results, stamp, err := e.calls.send(ctx, batch)
	if err != nil {
		return selected, err
	}
	if stamp != nil && e.epoch != "" && stamp.epoch != e.epoch {
		return selected, ErrEpoch
	}
	for k, i := range selected {
		if applied[i] = results[k].Err == nil; !applied[i] && !errors.Is(results[k].Err, ErrConflict) {
			rest, err = append(rest, i), fmt.Errorf("write record %s: %w", ops[i].Old.Key, results[k].Err)
		}
	}
	return rest, err
}

// size returns the approximate number of bytes that the operation writes.
func (op *Op) size() int {
	n := len(op.Old.Key) + len(op.New.Spec) + len(op.New.State)
	for i := range op.History {
		n += len(op.History[i].Data)
	}
	return n
}

// update changes records with compare-and-set. It calls change with the index and the value of each
// record, and applies the returned operation unless that is nil. After a conflict, it reads the
// record and calls change again, so change must recognize its own earlier write.
func (e *endpoint) update(ctx context.Context, recs []Record, change func(i int, rec *Record) (*Op, error)) error {
	positions := make([]int, 0, len(recs))
	for i := range recs {
		positions = append(positions, i)
	}
	for wait := time.Duration(0); len(recs) > 0; wait = min(2*wait+time.Millisecond, 100*time.Millisecond) {
		var ops []Op
		var sent []int
		for k := range recs {
			op, err := change(positions[k], &recs[k])
			if err != nil {
				return err
			}
			if op != nil {
				op.Old = recs[k]
				ops, sent = append(ops, *op), append(sent, positions[k])
			}
		}
		applied, err := e.apply(ctx, ops)
		if err != nil {
			return err
		}
		var keys []string
		positions = positions[:0]
		for k := range ops {
			if !applied[k] {
				keys, positions = append(keys, ops[k].Old.Key), append(positions, sent[k])
			}
		}
		if len(keys) > 0 {
			sleep(ctx, wait)
		}
		if recs, err = e.get(ctx, GetQuery{Keys: keys, Spec: true}); err != nil {
			return err
		}
	}
	return nil
}

// updateKeys is like update, but reads the records first.
func (e *endpoint) updateKeys(ctx context.Context, keys []string, change func(i int, rec *Record) (*Op, error)) error {
	recs, err := e.get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return err
	}
	return e.update(ctx, recs, change)
}

// readMove returns the store's current move.
func (e *endpoint) readMove(ctx context.Context) (*move, error) {
	return query(ctx, e, e.moveWithin, 0)
}

// errSuperseded stops a process whose move is no longer the store's current move.
var errSuperseded = errors.New("another command has reversed, abandoned or replaced this migration; check the state of both backends with belfry doctor")

// startMove replaces the move that has the ID old with next. It keeps a move that already has the ID of next.
func (e *endpoint) startMove(ctx context.Context, old micros, next *move) error {
	return e.writeMove(ctx, func(mv *move) (*move, error) {
		if mv.id() == next.ID {
			return mv, nil
		}
		if mv.id() != old {
			return nil, errSuperseded
		}
		if mv.evacuating() && next.PeerFull != mv.PeerFull { // the records in escrow would be lost
			return nil, fmt.Errorf("%w: the backend is taking its jobs back from %s, which was full; "+
				"finish that migration first, or use belfry migrate --abandon if that backend is lost", ErrRefused, mv.Peer)
		}
		return next, nil
	})
}

// editMove changes the store's move, provided that it has the given ID.
func (e *endpoint) editMove(ctx context.Context, id micros, edit func(*move) error) error {
	return e.writeMove(ctx, func(mv *move) (*move, error) {
		if mv.id() != id {
			return nil, errSuperseded
		}
		next := *mv
		return &next, edit(&next)
	})
}

func (e *endpoint) writeMove(ctx context.Context, change func(*move) (*move, error)) error {
	defer e.move.Store(nil)
	return e.updateKeys(ctx, []string{metaKey}, func(_ int, rec *Record) (*Op, error) {
		m, err := decodeMeta(rec.State)
		if err != nil {
			return nil, err
		}
		old := m.Move
		if m.Move, err = change(old); err != nil {
			return nil, err
		}
		announce := old.id() != m.Move.ID || old.active() != m.Move.active()
		return &Op{New: Record{State: encodeMeta(m)}, Announce: announce}, nil
	})
}

// noWrite is what the change function of an update returns for a record that needs no write.
func noWrite() (*Op, error) { return nil, nil } //nolint:nilnil // see above

// rewrite returns an operation that replaces only the State of a record.
func rewrite(rec *Record, state []byte) *Op {
	return &Op{New: Record{Queue: rec.Queue, Due: rec.Due, State: state}}
}

// allPages returns an iterator over all durable records, with the jobs last.
func (e *endpoint) allPages(ctx context.Context) iter.Seq2[[]Record, error] {
	return func(yield func([]Record, error) bool) {
		for page, err := range e.sharedPages(ctx) {
			if !yield(page, err) || err != nil {
				return
			}
		}
		e.pages(ctx, ListQuery{Prefix: jobPrefix, Spec: true})(yield)
	}
}
