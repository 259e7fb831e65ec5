//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/core"
)

// A raftConn wraps a real Raft store, either a member or a client, and checks its responses.
type raftConn struct {
	*conn

	cluster *cluster
	site    *site // nil for a client
	host    *host
	open    chan struct{} // closed when store is set
	store   *raft.Store
	shuts   atomic.Bool
	shut    chan struct{} // closed when the store is closed
}

var (
	_ core.Store   = (*raftConn)(nil)
	_ core.Adopter = (*raftConn)(nil)
)

// Close ends the process as SIGKILL does, without notifying its peers.
func (c *raftConn) Close() error {
	c.once.Do(func() {
		close(c.closed)
		close(c.host.dead)
		c.cluster.net.kill(c.host.name)
		if isClosed(c.open) { // otherwise cluster.open notices that the connection is closed
			c.cluster.w.life.Go(func() { c.end(true) })
		}
	})
	return nil
}

// end closes the store, abruptly if kill is true, and frees the site. If another goroutine is
// already closing the store, end waits for it.
func (c *raftConn) end(kill bool) { //nolint:revive // the flag selects the kind of shutdown
	if !c.shuts.CompareAndSwap(false, true) {
		<-c.shut
		return
	}
	if kill {
		c.store.SimKill()
	} else if err := c.store.Close(); err != nil {
		c.w.fail("close", "", "%s: %v", c.name, err)
	}
	c.vacate()
	close(c.shut)
}

// begin starts a call and waits until the store is open.
func (c *raftConn) begin(ctx context.Context, act string) error {
	if err := c.enter(ctx, act); err != nil {
		return err
	}
	select {
	case <-c.open:
		return nil
	case <-c.closed:
		return fmt.Errorf("%s: %w", act, core.ErrClosed)
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", act, ctx.Err())
	}
}

// Apply implements [core.Store].
func (c *raftConn) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	defer c.gate()
	if err := c.begin(ctx, "apply"); err != nil {
		return core.Applied{}, err
	}
	c.cluster.ledger.recordSend(c.conn, ops)
	a, err := c.store.Apply(ctx, ops)
	c.cluster.ledger.checkResponse(c.conn, ops, a.Results, err)
	c.w.counted(a.Results)
	return a, err
}

// Get implements [core.Store].
func (c *raftConn) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	return c.checkedRead(ctx, "get", func() ([]core.Record, error) { return c.store.Get(ctx, q) })
}

// Due implements [core.Store].
func (c *raftConn) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	return c.checkedRead(ctx, "due", func() ([]core.Record, error) { return c.store.Due(ctx, q) })
}

// checkedRead runs a query once the store is open, and checks the records that it returns.
func (c *raftConn) checkedRead(ctx context.Context, act string, query func() ([]core.Record, error)) ([]core.Record, error) {
	defer c.gate()
	if err := c.begin(ctx, act); err != nil {
		return nil, err
	}
	began, own := time.Now(), c.known()
	recs, err := query()
	c.check(recs, own, began)
	return recs, err
}

// check verifies that the records of a read are fresh enough. It skips pods that were frozen
// recently, because their members may not know yet that they lag.
func (c *raftConn) check(recs []core.Record, own map[string]uint64, began time.Time) {
	if p := c.w.podOf(c.conn); p != nil {
		p.mu.Lock()
		late := p.frozen != nil || time.Since(p.thawed) < readBound || p.killed
		p.mu.Unlock()
		if late {
			return
		}
	}
	for i := range recs {
		c.cluster.ledger.checkRead(c.conn, &recs[i], own[recs[i].Key], began)
	}
}

// List implements [core.Store].
func (c *raftConn) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	defer c.gate()
	if err := c.begin(ctx, "list"); err != nil {
		return nil, err
	}
	return c.store.List(ctx, q)
}

// Log implements [core.Store].
func (c *raftConn) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	defer c.gate()
	if err := c.begin(ctx, "log"); err != nil {
		return nil, err
	}
	return c.store.Log(ctx, q)
}

// Watch implements [core.Store].
func (c *raftConn) Watch(ctx context.Context, fn func(core.Change)) error {
	if err := c.begin(ctx, "watch"); err != nil {
		return err
	}
	return c.store.Watch(ctx, func(ch core.Change) {
		c.gate()
		fn(ch)
	})
}

// Adopt implements [core.Adopter].
func (c *raftConn) Adopt(ctx context.Context) (string, error) {
	if err := c.begin(ctx, "adopt"); err != nil {
		return "", err
	}
	c.w.fail("epoch", "", "%s adopts the store, though nothing was lost", c.name)
	return c.store.Adopt(ctx)
}
