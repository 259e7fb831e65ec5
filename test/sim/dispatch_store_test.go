//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A replicaConn is a conn whose reads are causally consistent. They come from a replica that applies
// the commits in order, and has everything that the client has read, written or been notified of.
type replicaConn struct {
	*conn

	config  *dispatchConfig
	watches atomic.Bool

	replicaMu sync.Mutex
	position  time.Time // the replica has all commits up to this time
}

func (d *dispatchSim) connect(name string) *replicaConn {
	c := &replicaConn{conn: d.w.connect(name), config: d.dispatchConfig}
	c.Records = c
	c.readTime = func() time.Time { return c.advance(time.Now().Add(-c.within(d.replicaLag))) }
	return c
}

// advance moves the replica forward to t, and returns its position.
func (c *replicaConn) advance(t time.Time) time.Time {
	c.replicaMu.Lock()
	defer c.replicaMu.Unlock()
	c.position = explain.Later(c.position, t)
	return c.position
}

// Apply implements [core.Store]. A slow write lets the later calls of its client overtake it.
func (c *replicaConn) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if c.config.on["slow-writes"] && c.roll(0.2) {
		if err := c.wait(ctx, "apply", c.within(20*c.config.oneWay)); err != nil {
			return core.Applied{}, err
		}
	}
	applied, err := c.conn.Apply(ctx, ops)
	c.advance(time.Now().Add(-c.config.oneWay)) // the response took at least this long
	return applied, err
}

// Sessions implements [core.Locker]. Only a client that watches learns when heartbeats arrive, so
// the other clients cannot use them to correct a small skew.
func (c *replicaConn) Sessions(ctx context.Context) ([]core.Session, error) {
	if c.watches.Load() {
		return c.conn.Sessions(ctx)
	}
	return c.RecordLocker.Sessions(ctx)
}

// Watch implements [core.Store]. The delays of the notifications overlap, as on a network.
func (c *replicaConn) Watch(ctx context.Context, fn func(core.Change)) error {
	type notification struct {
		change    core.Change
		committed time.Time
	}
	changes, unsubscribe := c.w.server.subscribe(ctx, 4*core.MaxBatch) // emptied before any time passes
	defer unsubscribe()
	c.watches.Store(true)
	var inFlight []notification
	arrival := time.NewTimer(0)
	arrival.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.closed:
			return fmt.Errorf("watch: %w", core.ErrClosed)
		case change := <-changes:
			inFlight = append(inFlight, notification{change, time.Now()})
		case <-arrival.C:
			switch {
			case c.config.on["silent-loss"] && c.roll(0.1):
			case c.config.on["reported-loss"] && c.roll(0.02):
				core.ReportWatchGap(ctx)
			default:
				c.advance(inFlight[0].committed)
				fn(inFlight[0].change)
			}
			inFlight = inFlight[1:]
		}
		if len(inFlight) > 0 {
			arrival.Reset(c.config.oneWay*3/2 - time.Since(inFlight[0].committed))
		}
	}
}

// TestAnnouncedDeletionsOfMissingKeys checks that a burst of such messages arrives within a round
// trip, and leaves no state in the simulated store.
func TestAnnouncedDeletionsOfMissingKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := newDispatchSim(t, &dispatchConfig{oneWay: time.Millisecond})
		c := d.connect("pod")
		var received atomic.Int64
		go c.Watch(t.Context(), func(change core.Change) {
			if strings.HasPrefix(change.Key, "offer/") {
				received.Add(1)
			}
		})
		ops := make([]core.Op, core.MaxBatch)
		for i := range ops {
			ops[i] = core.Op{Old: core.Record{Key: fmt.Sprint("offer/", i)}, Delete: true, Announce: true}
		}
		if _, err := c.Apply(t.Context(), ops); err != nil {
			t.Fatal(err)
		}
		time.Sleep(d.roundTrip())
		if got := received.Load(); got != core.MaxBatch {
			t.Errorf("got %d notifications, want %d", got, core.MaxBatch)
		}
		if kept := len(d.w.server.keys) + len(c.first) + len(c.seen); kept != 0 {
			t.Errorf("the store keeps %d entries, want none", kept)
		}
	})
}
