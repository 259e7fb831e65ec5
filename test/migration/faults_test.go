//go:build belfrysim

package migration

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
)

// maxDelay is the longest time that a late request is on its way.
const maxDelay = 3 * time.Second

// A network decides the fate of each request.
type network struct {
	faulty atomic.Bool
	loss   float64        // probability of each kind of fault
	late   sync.WaitGroup // requests that are still on their way

	mu   sync.Mutex
	rand *rand.Rand
}

func (n *network) float() float64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rand.Float64()
}

func (n *network) within(d time.Duration) time.Duration { return time.Duration(n.float() * float64(d)) }

func (n *network) fault() bool { return n.faulty.Load() && n.float() < n.loss }

// A process owns connections. It can be frozen, which stalls its requests and their responses.
type process struct {
	frozenUntil atomic.Int64
	onWrite     func() // called before and after each write that changes records
}

func (p *process) freeze(d time.Duration) { p.frozenUntil.Store(time.Now().Add(d).UnixNano()) }

func (p *process) stall() { time.Sleep(time.Until(time.Unix(0, p.frozenUntil.Load()))) }

// A conn is a process's connection to a store.
type conn struct {
	core.Store

	net  *network
	proc *process
}

var errReset = errors.New("connection reset")

func (c *conn) travel() {
	time.Sleep(time.Millisecond + c.net.within(2*time.Millisecond))
	c.proc.stall()
}

func (c *conn) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	step := func() {
		if len(ops) > 0 && c.proc.onWrite != nil {
			c.proc.onWrite()
		}
	}
	if err := ctx.Err(); err != nil {
		return core.Applied{}, err
	}
	step()
	c.travel() // a write that has passed the check above is sent, however long the process was frozen
	uncertain := core.Applied{Results: slices.Repeat([]core.Result{{Err: core.ErrUncertain}}, len(ops))}
	if len(ops) > 0 && c.net.fault() { // the request is lost
		return uncertain, nil
	}
	if len(ops) > 0 && c.net.fault() { // the request arrives late
		ops, delay := slices.Clone(ops), c.net.within(maxDelay)
		c.net.late.Go(func() {
			time.Sleep(delay)
			_, _ = c.Store.Apply(context.Background(), ops)
		})
		return uncertain, nil
	}
	a, err := c.Store.Apply(context.WithoutCancel(ctx), ops)
	step()
	if c.travel(); len(ops) > 0 && (c.net.fault() || ctx.Err() != nil) {
		return uncertain, nil //nolint:nilerr // the response is lost
	}
	return a, err
}

// read runs a query. It may fail, or return its result when that is almost a second old.
func read[Q, R any](ctx context.Context, c *conn, q Q, query func(context.Context, Q) (R, error)) (r R, err error) {
	if c.travel(); c.net.fault() {
		return r, errReset
	}
	r, err = query(ctx, q)
	if c.net.fault() {
		time.Sleep(c.net.within(900 * time.Millisecond))
	}
	c.travel()
	return r, err
}

func (c *conn) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	return read(ctx, c, q, c.Store.Get)
}

func (c *conn) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	return read(ctx, c, q, c.Store.Due)
}

func (c *conn) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	return read(ctx, c, q, c.Store.List)
}

func (c *conn) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	return read(ctx, c, q, c.Store.Log)
}

func (c *conn) RenewSession(ctx context.Context, s core.Session) (core.Session, error) {
	c.travel()
	return c.Store.RenewSession(ctx, s)
}

func (c *conn) Watch(ctx context.Context, fn func(core.Change)) error {
	return c.Store.Watch(ctx, func(change core.Change) {
		if c.proc.stall(); !c.net.fault() {
			fn(change)
		}
	})
}
