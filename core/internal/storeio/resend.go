package storeio

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// Resolve sends op and resends it until the result is definite or ctx is done. It also gives up if
// the store has no quorum. Concurrent calls share batches, so this is the path for requests that
// change one job.
func (c *Client) Resolve(ctx context.Context, op *storetype.Op) (storetype.Result, error) {
	return SendUntilDefinite(ctx, op, c.Apply)
}

// A SendFunc sends an operation once. It can return [ErrNoResend] to end the resends.
type SendFunc func(context.Context, *storetype.Op) (storetype.Result, error)

// SendUntilDefinite is like [Client.Resolve], but calls send for each transmission.
func SendUntilDefinite(ctx context.Context, op *storetype.Op, send SendFunc) (storetype.Result, error) {
	var lost error // set if a response was lost, so the operation may still be applied
	for range ctxtime.Backoff(ctx, 10*time.Millisecond, time.Second) {
		r, err := send(ctx, op)
		switch {
		case err == nil && !errors.Is(r.Err, errs.ErrUncertain):
			deletedEarlier := op.Delete && lost != nil && errors.Is(r.Err, errs.ErrConflict) && isResultOf(&r.Current, op)
			if deletedEarlier {
				return storetype.Result{}, nil
			}
			if lost != nil && r.Err != nil {
				r.Err = fmt.Errorf("%w (%w)", r.Err, ErrResent)
			}
			return r, nil
		case err == nil:
			lost = r.Err
		case lost == nil || endsResends(err):
			return storetype.Result{}, errors.Join(lost, err)
		}
	}
	return storetype.Result{Err: errors.Join(lost, ctx.Err())}, nil
}

// endsResends reports whether a caller that waits should stop resending a write whose result is unknown.
func endsResends(err error) bool {
	return errors.Is(err, errs.ErrClosed) || errors.Is(err, errs.ErrNoQuorum) || errors.Is(err, ErrNoResend)
}

// ErrNoResend stops the resends of a write whose result is unknown.
var ErrNoResend = errors.New("the write was not resent, because the job could then run twice")

// ErrResent marks the rejection of a change whose earlier transmission may have been applied.
var ErrResent = errors.New("sent more than once")

// Apply sends any number of operations on distinct keys, and resends each until its result is
// definite (R1). The error of each result is nil, ErrConflict or, for an operation that names a
// server, ErrMoved. It also matches ErrResent if an earlier transmission may have been applied. Any
// other rejection fails the whole call.
func (c *Conn) Apply(ctx context.Context, ops []storetype.Op) ([]storetype.Result, error) {
	results := make([]storetype.Result, len(ops))
	for from := 0; from < len(ops); {
		to := from + batchLength(ops[from:])
		if err := c.applyBatch(ctx, ops[from:to], results[from:to]); err != nil {
			return nil, err
		}
		from = to
	}
	return results, nil
}

// applyBatch sends operations that fit into one call, and fills in their results.
func (c *Conn) applyBatch(ctx context.Context, ops []storetype.Op, results []storetype.Result) error {
	pending := make([]pendingWrite, len(ops))
	for i := range ops {
		pending[i] = pendingWrite{op: &ops[i], result: &results[i]}
	}
	var fenced error
	err := c.Retry(ctx, func(call context.Context) (err error) {
		if c.Fence != nil {
			// The fence gets the caller's context, because its own retries can outlast one call's timeout.
			fenced = c.Fence(ctx, ops)
		}
		if fenced == nil {
			pending, err = c.send(call, pending)
		}
		return err
	})
	if fenced != nil {
		return fenced
	}
	return err
}

// batchLength returns how many of the first operations fit into one batch.
func batchLength(ops []storetype.Op) int {
	size := 0
	for i := range ops {
		size += OpSize(&ops[i])
		if i == BatchRecords || i > 0 && size > BatchBytes {
			return i
		}
	}
	return len(ops)
}

// OpSize returns the approximate number of bytes that an operation writes.
func OpSize(op *storetype.Op) int {
	n := len(op.Old.Key) + len(op.New.Spec) + len(op.New.State)
	for i := range op.History {
		n += len(op.History[i].Data)
	}
	return n
}

// A pendingWrite is an operation that has no definite result yet.
type pendingWrite struct {
	op     *storetype.Op
	result *storetype.Result
	lost   bool // a response was lost, so the store may have applied the operation
}

// send sends the writes once, and returns those that still have no definite result.
func (c *Conn) send(ctx context.Context, writes []pendingWrite) (rest []pendingWrite, err error) {
	batch := make([]storetype.Op, len(writes))
	for i, w := range writes {
		batch[i] = *w.op
		batch[i].Old.Spec = nil
		batch[i].Old.State = nil
	}
	results, stamp, err := c.Client.send(ctx, batch)
	if err != nil {
		if slices.ContainsFunc(writes, func(w pendingWrite) bool { return w.lost }) {
			err = errors.Join(errs.ErrUncertain, err) // this failure says nothing about the earlier transmission
		}
		return writes, err
	}
	if stamp != nil && c.Epoch != "" && stamp.Epoch != c.Epoch {
		return writes, errs.ErrEpoch
	}
	for i, w := range writes {
		if !w.settle(results[i]) {
			rest = append(rest, w)
			err = fmt.Errorf("write record %s: %w", w.op.Old.Key, results[i].Err)
		}
	}
	return rest, err
}

// settle records the store's response, and reports whether the write now has its result.
func (w *pendingWrite) settle(r storetype.Result) bool {
	conflict := errors.Is(r.Err, errs.ErrConflict)
	outdated := conflict || w.op.Server != "" && errors.Is(r.Err, errs.ErrMoved)
	switch {
	case r.Err != nil && !outdated:
		w.lost = w.lost || errors.Is(r.Err, errs.ErrUncertain)
		return false
	case w.lost && conflict && isResultOf(&r.Current, w.op):
		r = storetype.Result{Version: r.Current.Version} // the resend has collided with the first transmission
	case w.lost && outdated:
		r.Err = fmt.Errorf("%w (%w)", r.Err, ErrResent)
	}
	*w.result = r
	return true
}

// isResultOf reports whether the stored record is exactly what op leaves behind. A record does not
// show its history, so the result is false for an operation that adds entries.
func isResultOf(stored *storetype.Record, op *storetype.Op) bool {
	if op.Delete {
		return stored.Version == 0
	}
	sameSpec := len(op.New.Spec) == 0 || bytes.Equal(stored.Spec, op.New.Spec)
	sameIndexEntry := stored.Queue == op.New.Queue && stored.Due.Equal(op.New.Due)
	return stored.Version != 0 && len(op.History) == 0 && sameSpec && sameIndexEntry && bytes.Equal(stored.State, op.New.State)
}
