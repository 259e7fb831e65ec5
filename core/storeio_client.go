package core

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// A storeCalls is one process's access to a store. It remembers what the responses have shown about
// the store, and combines concurrent single-record calls of each kind into one batch.
type storeCalls struct {
	store   Store
	clock   *clock
	standby bool

	pings   combiner[struct{}, *storeStamp]
	reads   combiner[string, Record]
	writes  combiner[*Op, Result]
	latest  atomic.Pointer[storeStamp] // from the latest response; nil after an error
	epoch   atomic.Pointer[knownEpoch]
	stripes atomic.Int64 // 0 until the metadata record has been read
	move    atomic.Pointer[knownMove]
}

// A storeStamp identifies the server and the epoch of a response from the store.
type storeStamp struct {
	server, epoch string
	hasClock      bool
	sent          time.Duration // monotonic time of the request
}

// stampLifetime is how long the stamp of one response may be used for another request. It is short,
// because a job that is created with an outdated epoch counts as restored by a rollback (R19).
const stampLifetime = 100 * time.Millisecond

// newStoreCalls returns a client that has not accessed the store yet. If standby is true, its first
// access puts a store without jobs on standby.
func newStoreCalls(store Store, clock *clock, standby bool) *storeCalls {
	c := &storeCalls{store: store, clock: clock, standby: standby}
	c.pings.send, c.reads.send, c.writes.send = c.sendPings, c.sendReads, c.sendWrites
	return c
}

// ping returns the stamp of a new response.
func (c *storeCalls) ping(ctx context.Context) (*storeStamp, error) {
	return c.pings.do(ctx, struct{}{}, "", 0)
}

// recentStamp returns the stamp of a recent response, or nil if there is none.
func (c *storeCalls) recentStamp() *storeStamp {
	if st := c.latest.Load(); st != nil && c.clock.now().mono-st.sent < stampLifetime {
		return st
	}
	return nil
}

// get reads a record with its definition. The caller must not modify the record's bytes.
func (c *storeCalls) get(ctx context.Context, key string) (Record, error) {
	return c.reads.do(ctx, key, "", 0)
}

// apply sends one operation, with the same contract as [Store.Apply].
func (c *storeCalls) apply(ctx context.Context, op *Op) (Result, error) {
	r, err := c.writes.do(ctx, op, op.Old.Key, len(op.New.Spec)+len(op.New.State))
	switch {
	case errors.Is(err, errAbandoned):
		return Result{Err: ErrUncertain}, nil
	case errors.Is(err, errSharedBatch):
		alone, err := c.store.Apply(ctx, []Op{*op})
		if err != nil {
			return Result{}, err
		}
		return alone.Results[0], nil
	}
	return r, err
}

// errSharedBatch marks the rejection of a batch that another caller's operation may have caused.
var errSharedBatch = errors.New("the batch had several operations")

func (c *storeCalls) sendPings(ctx context.Context, pings []struct{}) ([]*storeStamp, error) {
	stamp, err := c.sendEmpty(ctx)
	stamps := make([]*storeStamp, len(pings))
	for i := range stamps {
		stamps[i] = stamp
	}
	return stamps, err
}

func (c *storeCalls) sendReads(ctx context.Context, keys []string) ([]Record, error) {
	q, position := GetQuery{Spec: true}, make(map[string]int, len(keys))
	for _, key := range keys {
		if _, seen := position[key]; !seen {
			position[key], q.Keys = len(q.Keys), append(q.Keys, key)
		}
	}
	distinct, err := c.store.Get(ctx, q)
	if err != nil || len(distinct) == len(keys) {
		return distinct, err
	}
	recs := make([]Record, len(keys))
	for i, key := range keys {
		recs[i] = distinct[position[key]]
	}
	return recs, nil
}

func (c *storeCalls) sendWrites(ctx context.Context, writes []*Op) ([]Result, error) {
	ops := make([]Op, len(writes))
	for i, op := range writes {
		ops[i] = *op
	}
	results, _, err := c.send(ctx, ops)
	if len(ops) > 1 && (errors.Is(err, ErrInvalid) || errors.Is(err, ErrFull)) {
		return nil, errSharedBatch
	}
	return results, err
}

// send applies ops, and records the store's time and stamp from the response.
func (c *storeCalls) send(ctx context.Context, ops []Op) ([]Result, *storeStamp, error) {
	sent := c.clock.now().mono
	a, err := c.store.Apply(ctx, ops)
	if err != nil || len(ops) > 0 && errors.Is(a.Results[0].Err, ErrUncertain) {
		c.latest.Store(nil)
		return a.Results, nil, err
	}
	c.clock.observe(a.Now, sent, c.clock.now().mono)
	c.noteEpoch(a.Epoch)
	stamp := &storeStamp{server: a.Server, epoch: a.Epoch, hasClock: !a.Now.IsZero(), sent: sent}
	c.latest.Store(stamp)
	return a.Results, stamp, nil
}
