package bench

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/percentile"
)

// limitRequest tells a host to load its store as heavily as possible, without a scheduler.
type limitRequest struct {
	Callers int           `json:"callers"` // concurrent clients, each sending batches in sequence; 0 leaves this host idle
	Batch   int           `json:"batch"`   // changes per batch
	For     time.Duration `json:"for"`     // duration of the load; 0 only creates the records
}

// limitResponse is the result of a limitRequest.
type limitResponse struct {
	Changes int     `json:"changes"` // successful changes
	Seconds float64 `json:"seconds"`
	P50     float64 `json:"p50"` // batch latency in milliseconds
	P99     float64 `json:"p99"`
	CPU     float64 `json:"cpu"` // CPU seconds used by this process; 0 if unknown
}

const (
	limitState  = 128 // bytes of state per record, similar to a job with a short history
	limitStripe = 64  // number of due-index stripes that the records are spread over
)

// A caller is one client in the store-only benchmark. It updates only its own records, so its
// changes should never conflict.
type caller struct {
	store core.Store
	state []byte
	recs  []core.Record

	changes int
	took    []time.Duration
}

// limit handles a limitRequest. A request with a zero duration creates the records. The next
// request runs the load and then deletes them.
func (h *host) limit(ctx context.Context, o limitRequest) (*limitResponse, error) {
	if o.For == 0 {
		h.callers = h.newCallers(o)
	}
	begun := time.Now()
	before, _ := cpuTime()
	err := inParallel(len(h.callers), func(i int) error { return h.callers[i].change(ctx, o.For) })
	after, _ := cpuTime()
	a := &limitResponse{Seconds: time.Since(begun).Seconds(), CPU: (after - before).Seconds()}
	if err != nil {
		return nil, fmt.Errorf("change records: %w", err)
	}
	if o.For == 0 {
		return a, nil
	}
	var took []time.Duration
	for _, c := range h.callers {
		a.Changes += c.changes
		took = append(took, c.took...)
	}
	a.P50, a.P99 = millis(percentile.Of(took, 50)), millis(percentile.Of(took, 99))
	if err := inParallel(len(h.callers), func(i int) error { return h.callers[i].remove(ctx) }); err != nil {
		return nil, fmt.Errorf("remove records: %w", err)
	}
	return a, nil
}

func (h *host) newCallers(o limitRequest) []*caller {
	callers := make([]*caller, o.Callers)
	for i := range callers {
		c := &caller{store: h.store.Store, state: make([]byte, limitState)}
		for n := range o.Batch {
			key := fmt.Sprintf("%s/limit/%d-%d-%d", h.config.Run, h.config.Pods[0], i, n)
			c.recs = append(c.recs, core.Record{Key: key, Queue: h.config.Run, Stripe: n % limitStripe})
		}
		callers[i] = c
	}
	return callers
}

// change sends batches for the given duration, and always sends at least one. Each batch advances
// every record's due time by a second and changes its state.
func (c *caller) change(ctx context.Context, length time.Duration) error {
	due := time.Now().Add(farFuture).UTC().Truncate(time.Second)
	c.changes, c.took = 0, nil
	for n, begun := 0, time.Now(); n == 0 || time.Since(begun) < length; n++ {
		due = due.Add(time.Second)
		copy(c.state, strconv.Itoa(n)+" ")
		ops := make([]core.Op, len(c.recs))
		for i, r := range c.recs {
			ops[i] = core.Op{Old: r, New: core.Record{Key: r.Key, Queue: r.Queue, Stripe: r.Stripe, Due: due, State: c.state}}
		}
		if err := c.send(ctx, ops); err != nil {
			return err
		}
	}
	return nil
}

// send applies a batch and saves the new record versions.
func (c *caller) send(ctx context.Context, ops []core.Op) error {
	sent := time.Now()
	a, err := c.store.Apply(ctx, ops)
	if err != nil {
		return err
	}
	c.took = append(c.took, time.Since(sent))
	for i, result := range a.Results {
		switch {
		case result.Err == nil:
			c.changes++
			c.recs[i] = ops[i].New
			c.recs[i].Version = result.Version
		case errors.Is(result.Err, core.ErrConflict):
			c.recs[i] = result.Current
			c.recs[i].Key = ops[i].Old.Key
		default:
			return result.Err
		}
	}
	return nil
}

func (c *caller) remove(ctx context.Context) error {
	ops := make([]core.Op, len(c.recs))
	for i, r := range c.recs {
		ops[i] = core.Op{Old: r, Delete: true}
	}
	_, err := c.store.Apply(ctx, ops)
	return err
}
