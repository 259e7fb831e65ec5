package storeio

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// Limits of a combiner.
const (
	combinedInFlight = 2       // batches in flight: the store works on one while callers prepare the other
	combinedCalls    = 256     // calls in a batch
	smallBatch       = 32      // a batch of this many calls is never split
	combinedBytes    = 1 << 20 // a batch of this size accepts no further calls
)

// A combiner merges concurrent calls into batches, as a database does in a group commit. It never
// waits to fill a batch. A call is sent at once unless all turns are taken by batches in flight, and
// an idle combiner has no goroutine.
type combiner[In, Out any] struct {
	// send performs a batch. It returns one output for each input, or an error for all of them.
	send func(context.Context, []In) ([]Out, error)

	congested func() bool // see Congestion; may be nil

	mu       sync.Mutex
	inFlight int
	callers  atomic.Int64              // calls that are queued or in flight, apart from a lone call
	queue    []*combinedBatch[In, Out] // batches that have not been sent, oldest first
}

// A combinedBatch is a set of calls that are sent together.
type combinedBatch[In, Out any] struct {
	ctx    context.Context //nolint:containedctx // ends when every caller has given up
	cancel context.CancelFunc
	done   chan struct{}

	calls   []*combinedCall[In, Out] // the callers that are still waiting
	joined  sync.WaitGroup           // counts the callers until they return
	keys    map[string]bool
	bytes   int
	sending bool
}

type combinedCall[In, Out any] struct {
	in  In
	out Out
	err error
}

// errAbandoned marks the error of a call whose context ended after its batch was sent.
var errAbandoned = errors.New("the store had not responded yet")

// do sends in, possibly in one batch with other calls, and returns its output. Calls with the same
// non-empty key never share a batch. size is the approximate number of bytes of in.
func (c *combiner[In, Out]) do(ctx context.Context, in In, key string, size int) (out Out, err error) {
	c.mu.Lock()
	if c.inFlight == 0 {
		c.inFlight++
		c.mu.Unlock()
		defer c.release()
		outs, err := c.send(ctx, []In{in})
		if err != nil {
			return out, err
		}
		return outs[0], nil
	}
	if err := ctx.Err(); err != nil {
		c.mu.Unlock()
		return out, err
	}
	c.callers.Add(1)
	defer c.callers.Add(-1)
	call := &combinedCall[In, Out]{in: in}
	b := c.batchFor(ctx, key)
	b.calls = append(b.calls, call)
	b.bytes += size
	b.joined.Add(1)
	defer b.joined.Done()
	if c.inFlight < c.turns() {
		c.inFlight++
		go func() { c.drain(c.next()) }() // other calls can join until the goroutine runs
	}
	c.mu.Unlock()

	select {
	case <-b.done:
		return call.out, call.err
	case <-ctx.Done():
		return out, c.abandon(b, call, ctx.Err())
	}
}

// turns returns how many batches may be in flight. A congested store gets only one, if that can hold
// all calls.
func (c *combiner[In, Out]) turns() int {
	if c.congested != nil && c.callers.Load() <= combinedCalls && c.congested() {
		return 1
	}
	return combinedInFlight
}

// batchFor returns the oldest unsent batch that has room for a call with the given key. One
// batch takes only its share of the callers. If it took all of them, the store would be idle while
// they prepare their next calls.
func (c *combiner[In, Out]) batchFor(ctx context.Context, key string) *combinedBatch[In, Out] {
	share := min(max(int(c.callers.Load())/c.turns(), smallBatch), combinedCalls)
	i := slices.IndexFunc(c.queue, func(b *combinedBatch[In, Out]) bool {
		return len(b.calls) < share && b.bytes < combinedBytes && !b.keys[key]
	})
	if i < 0 {
		b := &combinedBatch[In, Out]{done: make(chan struct{}), keys: make(map[string]bool, smallBatch)}
		b.ctx, b.cancel = context.WithCancel(context.WithoutCancel(ctx))
		i = len(c.queue)
		c.queue = append(c.queue, b)
	}
	if key != "" {
		c.queue[i].keys[key] = true
	}
	return c.queue[i]
}

// abandon removes a call whose context ended with err, and returns the call's error.
func (c *combiner[In, Out]) abandon(b *combinedBatch[In, Out], call *combinedCall[In, Out], err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	b.calls = slices.DeleteFunc(b.calls, func(o *combinedCall[In, Out]) bool { return o == call })
	if len(b.calls) == 0 {
		b.cancel()
		c.queue = slices.DeleteFunc(c.queue, func(o *combinedBatch[In, Out]) bool { return o == b })
	}
	if b.sending {
		return fmt.Errorf("%w: %w", errAbandoned, err)
	}
	return err
}

// release ends the turn of a caller that sent its own call. If other calls are waiting, a new
// goroutine inherits the turn.
func (c *combiner[In, Out]) release() {
	if b, calls := c.next(); b != nil {
		go c.drain(b, calls)
	}
}

// next takes the oldest unsent batch. If there is none, or too many are in flight, it ends the turn
// and returns nil.
func (c *combiner[In, Out]) next() (*combinedBatch[In, Out], []*combinedCall[In, Out]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.queue) == 0 || c.inFlight > c.turns() {
		c.inFlight--
		return nil, nil
	}
	b := c.queue[0]
	c.queue = slices.Delete(c.queue, 0, 1)
	b.sending = true
	return b, slices.Clone(b.calls)
}

// drain sends b and then the other queued batches. It keeps its turn until the callers of a batch have
// returned, because most of them call again at once. The next batch would otherwise leave with only the
// first of them, and the others would wait for a whole round trip.
func (c *combiner[In, Out]) drain(b *combinedBatch[In, Out], calls []*combinedCall[In, Out]) {
	for ; b != nil; b, calls = c.next() {
		ins := make([]In, len(calls))
		for i, call := range calls {
			ins[i] = call.in
		}
		outs, err := c.send(b.ctx, ins)
		for i, call := range calls {
			call.err = err
			if err == nil {
				call.out = outs[i]
			}
		}
		b.cancel()
		close(b.done)
		b.joined.Wait()
	}
}
