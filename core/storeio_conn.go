package core

import (
	"context"
	"errors"
	"slices"
	"time"
)

// Limits of a conn.
const (
	transferCallTimeout = 10 * time.Second // time limit of one call by a persistent conn
	maxOutage           = 30 * time.Second // how long a persistent conn lets the store keep failing
	transferBatch       = 500              // records in one call
	transferBatchBytes  = 2 << 20          // bytes in one write, unless it has only one record
)

// A conn reads and writes any number of records, and decides which failed calls are repeated.
type conn struct {
	calls      *storeCalls
	persistent bool

	// epoch is the epoch in which writes must be applied. It is empty if any epoch will do.
	epoch string
}

// failFast returns a conn that repeats only writes whose result is unknown. It suits a caller that
// waits for the result and can try again.
func (c *storeCalls) failFast() *conn { return &conn{calls: c} }

// persistent returns a conn that also rides out a short outage of the store. It suits work that is
// costly to repeat, such as a migration.
func (c *storeCalls) persistent() *conn { return &conn{calls: c, persistent: true} }

// retry repeats call until it succeeds, ctx ends or the conn gives up.
func (c *conn) retry(ctx context.Context, call func(context.Context) error) error {
	began := c.calls.clock.now().mono
	var err error
	for range backoff(ctx, 10*time.Millisecond, time.Second) {
		err = c.callOnce(ctx, call)
		if err == nil || c.givesUp(err, c.calls.clock.now().mono-began) {
			return err
		}
	}
	return errors.Join(ctx.Err(), err)
}

func (c *conn) callOnce(ctx context.Context, call func(context.Context) error) error {
	if c.persistent {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, transferCallTimeout)
		defer cancel()
	}
	err := call(ctx)
	if errors.Is(err, ErrFull) {
		return &fullError{c, err}
	}
	return err
}

// givesUp reports whether a call that has been failing for the given time must not be repeated.
func (c *conn) givesUp(err error, failing time.Duration) bool {
	if !c.persistent {
		return !errors.Is(err, ErrUncertain) || errors.Is(err, ErrClosed)
	}
	permanent := []error{ErrFull, ErrEpoch, ErrClosed, ErrRefused, ErrInvalid, ErrFormat}
	return failing > maxOutage || slices.ContainsFunc(permanent, func(p error) bool { return errors.Is(err, p) })
}

// A fullError is an ErrFull that identifies the store which has rejected the write.
type fullError struct {
	conn *conn
	err  error
}

func (e *fullError) Error() string { return e.err.Error() }
func (e *fullError) Unwrap() error { return e.err }

// isFull reports whether err is the rejection of a write through c for lack of space.
func (c *conn) isFull(err error) bool {
	full, ok := errors.AsType[*fullError](err)
	return ok && full.conn == c
}

// query runs a read with the retries of c.
func query[Q, R any](ctx context.Context, c *conn, read func(context.Context, Q) (R, error), q Q) (result R, err error) {
	err = c.retry(ctx, func(ctx context.Context) (err error) {
		result, err = read(ctx, q)
		return err
	})
	return result, err
}

// get reads any number of records. A record that does not exist gets the key and the stripe under
// which it can be created.
func (c *conn) get(ctx context.Context, q GetQuery) ([]Record, error) {
	all := make([]Record, 0, len(q.Keys))
	for keys := range slices.Chunk(q.Keys, transferBatch) {
		recs, err := query(ctx, c, c.calls.store.Get, GetQuery{Keys: keys, Spec: q.Spec})
		if err != nil {
			return nil, err
		}
		for i := range recs {
			if recs[i].Version == 0 {
				recs[i] = c.absent(keys[i])
			}
		}
		all = append(all, recs...)
	}
	return all, nil
}

// getWithMove is like get, but also reads the store's move in the same request.
func (c *conn) getWithMove(ctx context.Context, q GetQuery) ([]Record, *move, error) {
	n := len(q.Keys)
	q.Keys = append(slices.Clip(q.Keys), metaKey)
	recs, err := c.get(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	mv, err := moveIn(&recs[n])
	return recs[:n], mv, err
}

// absent returns the record that stands for a key that does not exist. Its stripe is 0 until the
// client knows the number of stripes, so the metadata record is always in stripe 0.
func (c *conn) absent(key string) Record {
	return Record{Key: key, Stripe: StripeOf(key, max(1, int(c.calls.stripes.Load())))}
}
