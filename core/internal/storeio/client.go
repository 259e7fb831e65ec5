package storeio

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Client is one process's access to a store. It remembers what the responses have shown about
// the store, and combines concurrent single-record calls of each kind into one batch.
type Client struct {
	Store   Store
	Clock   *clock.Clock
	standby bool

	Congestion Congestion

	pings   combiner[struct{}, *Stamp]
	reads   combiner[string, storetype.Record]
	writes  combiner[*storetype.Op, storetype.Result]
	tickets combiner[clock.Micros, clock.Micros]
	ticket  atomic.Pointer[knownTicket]
	latest  atomic.Pointer[Stamp] // from the latest response; nil after an error
	epoch   atomic.Pointer[knownEpoch]
	stripes atomic.Int64 // 0 until the metadata record has been read
	move    atomic.Pointer[knownSettings]

	initialized atomic.Bool // see Initialize
}

// A Stamp identifies the server and the epoch of a response from the store.
type Stamp struct {
	Server, Epoch string
	HasClock      bool
	sent          time.Duration // monotonic time of the request
}

// stampLifetime is how long the stamp of one response may be used for another request. It is short,
// because a job that is created with an outdated epoch counts as restored by a rollback (R19).
const stampLifetime = 100 * time.Millisecond

// NewClient returns a client that has not accessed the store yet. If standby is true, Initialize
// puts a store without jobs on standby.
func NewClient(store Store, clock *clock.Clock, standby bool) *Client {
	c := &Client{Store: store, Clock: clock, standby: standby}
	c.pings.send = c.sendPings
	c.reads.send = c.sendReads
	c.writes.send = c.sendWrites
	c.writes.congested = c.Congestion.Congested
	c.tickets.send = c.sendTickets
	return c
}

// Ping returns the stamp of a new response.
func (c *Client) Ping(ctx context.Context) (*Stamp, error) {
	return c.pings.do(ctx, struct{}{}, "", 0)
}

// RecentStamp returns the stamp of a recent response, or nil if there is none.
func (c *Client) RecentStamp() *Stamp {
	return c.StampSince(c.Clock.Now().Mono - stampLifetime)
}

// RecentOrPing returns the stamp of a recent response, and asks the store if there is none.
func (c *Client) RecentOrPing(ctx context.Context) (*Stamp, error) {
	if stamp := c.RecentStamp(); stamp != nil {
		return stamp, nil
	}
	return c.Ping(ctx)
}

// StampSince returns the stamp of the latest response, if its request was sent after the given
// monotonic time. Otherwise it returns nil.
func (c *Client) StampSince(mono time.Duration) *Stamp {
	if st := c.latest.Load(); st != nil && st.sent > mono {
		return st
	}
	return nil
}

// Get reads a record with its definition. The caller must not modify the record's bytes.
func (c *Client) Get(ctx context.Context, key string) (storetype.Record, error) {
	return c.reads.do(ctx, key, "", 0)
}

// Apply sends one operation, with the same contract as core.Store.Apply.
func (c *Client) Apply(ctx context.Context, op *storetype.Op) (storetype.Result, error) {
	r, err := c.writes.do(ctx, op, op.Old.Key, len(op.New.Spec)+len(op.New.State))
	switch {
	case errors.Is(err, errAbandoned):
		return storetype.Result{Err: errs.ErrUncertain}, nil
	case errors.Is(err, errSharedBatch):
		alone, err := c.Store.Apply(ctx, []storetype.Op{*op})
		if err != nil {
			return storetype.Result{}, err
		}
		return alone.Results[0], nil
	}
	return r, err
}

// errSharedBatch marks the rejection of a batch that another caller's operation may have caused.
var errSharedBatch = errors.New("the batch had several operations")

func (c *Client) sendPings(ctx context.Context, pings []struct{}) ([]*Stamp, error) {
	stamp, err := c.SendEmpty(ctx)
	return slices.Repeat([]*Stamp{stamp}, len(pings)), err
}

func (c *Client) sendReads(ctx context.Context, keys []string) ([]storetype.Record, error) {
	q := storetype.GetQuery{Spec: true}
	position := make(map[string]int, len(keys))
	for _, key := range keys {
		if _, seen := position[key]; !seen {
			position[key] = len(q.Keys)
			q.Keys = append(q.Keys, key)
		}
	}
	distinct, err := c.Store.Get(ctx, q)
	if err != nil || len(distinct) == len(keys) {
		return distinct, err
	}
	recs := make([]storetype.Record, len(keys))
	for i, key := range keys {
		recs[i] = distinct[position[key]]
	}
	return recs, nil
}

func (c *Client) sendWrites(ctx context.Context, writes []*storetype.Op) ([]storetype.Result, error) {
	ops := make([]storetype.Op, len(writes))
	for i, op := range writes {
		ops[i] = *op
	}
	results, _, err := c.send(ctx, ops)
	if len(ops) > 1 && (errors.Is(err, errs.ErrInvalid) || errors.Is(err, errs.ErrFull)) {
		return nil, errSharedBatch
	}
	return results, err
}

// send applies ops, and records the store's time and stamp from the response.
func (c *Client) send(ctx context.Context, ops []storetype.Op) ([]storetype.Result, *Stamp, error) {
	sent := c.Clock.Now().Mono
	a, err := c.Store.Apply(ctx, ops)
	replyLost := err == nil && len(ops) > 0 && errors.Is(a.Results[0].Err, errs.ErrUncertain)
	if err != nil || replyLost {
		c.latest.Store(nil)
		return a.Results, nil, err
	}
	received := c.Clock.Now().Mono
	c.Clock.Observe(a.Now, sent, received)
	c.Congestion.Observe(a.Results, sent, received)
	c.NoteEpoch(a.Epoch)
	stamp := &Stamp{Server: a.Server, Epoch: a.Epoch, HasClock: !a.Now.IsZero(), sent: sent}
	c.latest.Store(stamp)
	return a.Results, stamp, nil
}
