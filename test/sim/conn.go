//go:build belfrysim

package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A conn is one client's connection to the server. It injects the faults that a client sees as a
// slow network, a dead server or a lost packet.
type conn struct {
	core.RecordLocker

	w      *world
	name   string
	front  core.Store // the store that the client uses: this conn, or a raftConn that wraps it
	closed chan struct{}
	once   sync.Once
	gate   func() // blocks while the client is frozen

	// If readTime is set, it alone selects the time of the snapshot that a read sees.
	readTime func() time.Time

	mu    sync.Mutex
	rand  *rand.Rand
	cut   bool              // the network between the client and the server is down
	seen  map[string]uint64 // latest commit that the client has seen, by key
	life  int               // latest epoch that the client has seen
	seq   uint64            // highest commit number that the client has seen
	first map[string]sent   // latest change sent, by key
	woke  time.Time         // since when the client has received heartbeats without interruption
	acked time.Time         // send time of the latest acknowledged session renewal
}

// A sent is a change and the time at which it was first sent.
type sent struct {
	version uint64
	state   string
	at      time.Time
}

var (
	_ core.Store   = (*conn)(nil)
	_ core.Adopter = (*conn)(nil)
)

var (
	errRefused = errors.New("connection refused")
	errReset   = errors.New("connection reset")
)

// faults holds the probability of each kind of failed call. The values are drawn for each seed, so
// a fault is frequent under some seeds and absent under others.
type faults struct {
	Lost      float64       // the change is applied, but the response is lost
	Late      float64       // the change is applied after the client has timed out
	Gone      float64       // the request is lost
	Refused   float64       // the call fails before anything is executed
	Slow      float64       // the call takes up to a second longer
	Apart     float64       // the operations of a failed batch fail independently
	Stale     float64       // a read returns data as stale as the store contract allows
	NoHint    float64       // a change notification is lost
	LateTime  time.Duration // maximum delay of a late change
	OneWay    time.Duration // minimum one-way latency; the maximum is twice as long
	DropReads float64       // a read fails
}

// connect connects a client that is never frozen.
func (w *world) connect(name string) *conn { return w.connectAt(name, func() {}, nil) }

// connectAt connects a client. In a Raft simulation, it starts a member at site s if s is not nil.
func (w *world) connectAt(name string, gate func(), s *site) *conn {
	c := &conn{
		w: w, name: name, closed: make(chan struct{}), gate: gate, rand: w.fork(), seen: map[string]uint64{}, first: map[string]sent{},
		woke: time.Now(),
	}
	c.Records, c.front = c, c
	if w.raft != nil {
		w.raft.connect(c, s)
	}
	return c
}

// A fate is the simulated result of a request.
type fate uint8

const (
	fateFine fate = iota
	fateLost
	fateLate
	fateGone
	fateRefused
)

// draw returns a random fate for the next request and its latency in each direction.
func (c *conn) draw() (f fate, there, back time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &c.w.faults
	one := func() time.Duration { return p.OneWay + time.Duration(c.rand.Int64N(int64(p.OneWay)+1)) }
	there, back = one(), one()
	if c.cut {
		return fateGone, there, back
	}
	if !c.w.faulty() {
		return fateFine, there, back
	}
	if c.rand.Float64() < p.Slow {
		there += time.Duration(c.rand.Int64N(int64(time.Second)))
	}
	x := c.rand.Float64()
	for _, s := range []struct {
		fate  fate
		share float64
	}{{fateLost, p.Lost}, {fateLate, p.Late}, {fateGone, p.Gone}, {fateRefused, p.Refused}} {
		if x < s.share {
			return s.fate, there, back
		}
		x -= s.share
	}
	return fateFine, there, back
}

// roll returns true with probability p while faults are being injected, and false afterwards.
func (c *conn) roll(p float64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.w.faulty() && c.rand.Float64() < p
}

func (c *conn) within(d time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Duration(c.rand.Int64N(int64(d) + 1))
}

func (c *conn) isCut() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cut
}

// Close implements [core.Store].
func (c *conn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return nil
}

// wait sleeps for d. It returns an error if ctx ends or the client is killed first.
func (c *conn) wait(ctx context.Context, act string, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-c.closed:
		return fmt.Errorf("%s: %w", act, core.ErrClosed)
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", act, ctx.Err())
	case <-t.C:
		return nil
	}
}

// enter begins a call. It blocks while the client is frozen, and fails if the client is closed or
// ctx has ended.
func (c *conn) enter(ctx context.Context, act string) error {
	c.gate()
	if isClosed(c.closed) {
		return fmt.Errorf("%s: %w", act, core.ErrClosed)
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s: %w", act, err)
	}
	return nil
}

// read runs the query ask on the server, with simulated latency and faults.
func read[T any](ctx context.Context, c *conn, act string, cost float64, ask func(at time.Time) T) (T, error) {
	defer c.gate()
	var zero T
	if err := c.enter(ctx, act); err != nil {
		return zero, err
	}
	_, there, back := c.draw()
	if err := c.wait(ctx, act, there+c.w.server.slot(cost)); err != nil {
		return zero, err
	}
	if c.isCut() || c.roll(c.w.faults.DropReads) {
		if err := c.wait(ctx, act, 50*time.Millisecond); err != nil {
			return zero, err
		}
		return zero, fmt.Errorf("%s: %w", act, errReset)
	}
	at := time.Now()
	if c.readTime != nil {
		at = c.readTime()
	} else if c.roll(c.w.faults.Stale) {
		at = at.Add(-c.within(staleness - 50*time.Millisecond))
	}
	s := c.w.server
	s.mu.Lock()
	if time.Now().Before(s.down) {
		s.mu.Unlock()
		return zero, fmt.Errorf("%s: %w", act, errRefused)
	}
	out := ask(at)
	s.mu.Unlock()
	return out, c.wait(ctx, act, back)
}

// Get implements [core.Store].
func (c *conn) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	return read(ctx, c, "get", 0.1, func(at time.Time) []core.Record {
		out := make([]core.Record, len(q.Keys))
		for i, k := range q.Keys {
			out[i] = c.w.server.view(k, at, c.knownAt(at))
			out[i].Key = k
			if !q.Spec {
				out[i].Spec = nil
			}
		}
		return out
	})
}

// Due implements [core.Store].
func (c *conn) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	return read(ctx, c, "due", 0.1, func(at time.Time) []core.Record { return c.w.server.due(&q, at, c.knownAt(at)) })
}

// List implements [core.Store].
func (c *conn) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	return read(ctx, c, "list", 0.1, func(at time.Time) []core.Record {
		out := c.w.server.scan(q.Prefix, q.After, at, c.knownAt(at))
		out = slices.Clone(out[:min(len(out), q.Limit)])
		for i := range out {
			if !q.Spec {
				out[i].Spec = nil
			}
		}
		return out
	})
}

// RenewSession implements [core.Locker] using records. It also records the time of the renewal, so
// that the checks know how long the client may trust its session.
func (c *conn) RenewSession(ctx context.Context, s core.Session) (core.Session, error) {
	sent := time.Now()
	s, err := c.RecordLocker.RenewSession(ctx, s)
	if err == nil {
		c.mu.Lock()
		c.acked = sent
		c.mu.Unlock()
	}
	return s, err
}

// trusts reports whether the client renewed its session within the last half TTL.
func (c *conn) trusts() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.acked) < c.w.TTL/2
}

// Log implements [core.Store]. It returns no entries, because the checker observes every commit
// directly.
func (c *conn) Log(ctx context.Context, _ core.LogQuery) ([]core.Entry, error) {
	return nil, c.enter(ctx, "log")
}

// knownAt is like known for a read of the data at the given time. A current read needs no copy.
func (c *conn) knownAt(at time.Time) map[string]uint64 {
	if c.readTime != nil || !at.Before(time.Now()) {
		return nil
	}
	return c.known()
}

// known returns a copy of c.seen that the server can read without holding the client's lock.
func (c *conn) known() map[string]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.seen)
}

// Watch implements [core.Store].
func (c *conn) Watch(ctx context.Context, fn func(core.Change)) error {
	ch, unsubscribe := c.w.server.subscribe(ctx, 256)
	defer unsubscribe()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.closed:
			return fmt.Errorf("watch: %w", core.ErrClosed)
		case ch := <-ch:
			c.gate()
			if err := c.wait(ctx, "watch", c.w.faults.OneWay); err == nil && !c.roll(c.w.faults.NoHint) {
				fn(ch)
			}
		}
	}
}

// Adopt implements [core.Adopter].
func (c *conn) Adopt(ctx context.Context) (string, error) {
	return read(ctx, c, "adopt", 1, func(time.Time) string {
		s := c.w.server
		s.life++
		c.w.note("", "%s adopts the store: %s", c.name, s.epoch())
		return s.epoch()
	})
}
