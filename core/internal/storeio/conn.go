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

// Limits of a Conn.
const (
	CallTimeout  = 10 * time.Second // time limit of one call by a persistent Conn
	maxOutage    = 30 * time.Second // how long a persistent Conn lets the store keep failing
	BatchRecords = 500              // records in one call
	BatchBytes   = 2 << 20          // bytes in one write, unless it has only one record
)

// A Conn reads and writes any number of records, and decides which failed calls are repeated.
type Conn struct {
	Client     *Client
	persistent bool

	// Epoch is the epoch in which writes must be applied. It is empty if any epoch will do.
	Epoch string

	// Fence is optional, and is called before each transmission of a batch of writes, including a
	// resend. If it returns an error, the call fails with that error instead of sending the batch. An
	// earlier transmission may still have been applied.
	Fence func(ctx context.Context, batch []storetype.Op) error
}

// FailFast returns a Conn that repeats only writes whose result is unknown. It suits a caller that
// waits for the result and can try again.
func (c *Client) FailFast() *Conn { return &Conn{Client: c} }

// Persistent returns a Conn that also rides out a short outage of the store. It suits work that is
// costly to repeat, such as a migration.
func (c *Client) Persistent() *Conn { return &Conn{Client: c, persistent: true} }

// Retry repeats call until it succeeds, ctx ends or the Conn gives up.
func (c *Conn) Retry(ctx context.Context, call func(context.Context) error) error {
	began := c.Client.Clock.Now().Mono
	var err error
	for range ctxtime.Backoff(ctx, 10*time.Millisecond, time.Second) {
		err = c.callOnce(ctx, call)
		if err == nil || c.givesUp(err, c.Client.Clock.Now().Mono-began) {
			return err
		}
	}
	return errors.Join(ctx.Err(), err)
}

func (c *Conn) callOnce(ctx context.Context, call func(context.Context) error) error {
	if c.persistent {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, CallTimeout)
		defer cancel()
	}
	err := call(ctx)
	if errors.Is(err, errs.ErrFull) {
		return &fullError{c, err}
	}
	return err
}

// givesUp reports whether a call that has been failing for the given time must not be repeated.
func (c *Conn) givesUp(err error, failing time.Duration) bool {
	if !c.persistent {
		return !errors.Is(err, errs.ErrUncertain) || endsResends(err)
	}
	permanent := []error{errs.ErrFull, errs.ErrEpoch, errs.ErrClosed, errs.ErrRefused, errs.ErrInvalid, errs.ErrFormat}
	return failing > maxOutage || slices.ContainsFunc(permanent, func(p error) bool { return errors.Is(err, p) })
}

// A fullError is an ErrFull that identifies the store which has rejected the write.
type fullError struct {
	conn *Conn
	err  error
}

func (e *fullError) Error() string { return e.err.Error() }
func (e *fullError) Unwrap() error { return e.err }

// IsFull reports whether err is the rejection of a write through c for lack of space.
func (c *Conn) IsFull(err error) bool {
	full, ok := errors.AsType[*fullError](err)
	return ok && full.conn == c
}

// Read runs a read with the retries of c.
func Read[Q, R any](ctx context.Context, c *Conn, read func(context.Context, Q) (R, error), q Q) (result R, err error) {
	err = c.Retry(ctx, func(ctx context.Context) (err error) {
		result, err = read(ctx, q)
		return err
	})
	return result, err
}

// Get reads any number of records. A record that does not exist gets the key and the stripe under
// which it can be created.
func (c *Conn) Get(ctx context.Context, q storetype.GetQuery) ([]storetype.Record, error) {
	all := make([]storetype.Record, 0, len(q.Keys))
	for keys := range slices.Chunk(q.Keys, BatchRecords) {
		recs, err := Read(ctx, c, c.Client.Store.Get, storetype.GetQuery{Keys: keys, Spec: q.Spec, Causal: q.Causal})
		if err != nil {
			return nil, err
		}
		for i := range recs {
			if recs[i].Version == 0 {
				recs[i] = c.Absent(keys[i])
			}
		}
		all = append(all, recs...)
	}
	return all, nil
}

// GetWithMove is like Get, but also reads the store's move in the same request.
func (c *Conn) GetWithMove(ctx context.Context, q storetype.GetQuery) ([]storetype.Record, *meta.Move, error) {
	n := len(q.Keys)
	q.Keys = append(slices.Clip(q.Keys), keyspace.MetaKey)
	recs, err := c.Get(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	settings, err := c.Client.noteMeta(&recs[n])
	return recs[:n], settings.Move, err
}

// Absent returns the record that stands for a key that does not exist. The record can be created only
// after [Client.Initialize] has succeeded, except for the metadata record, which is in stripe 0.
func (c *Conn) Absent(key string) storetype.Record {
	stripes := int(c.Client.stripes.Load())
	if stripes == 0 || key == keyspace.MetaKey {
		return storetype.Record{Key: key}
	}
	return storetype.Record{Key: key, Stripe: keyspace.StripeOf(key, stripes)}
}
