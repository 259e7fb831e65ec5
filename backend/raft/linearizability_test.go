package raft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const (
	linearMembers = 3
	linearClients = 8
	linearKeys    = 4
	linearEvery   = 15 * time.Millisecond // interval between the batches of each client
	linearBreak   = 40 * time.Millisecond // interval between broken connections
	linearLeast   = 1000                  // minimum number of writes for a meaningful check
)

// TestRelease_Linearizable has many clients write a few keys, through all members and a remote
// client, while the leader changes. It checks that the history is linearizable. A write without a
// response may or may not have been applied.
//
// The test runs alone, because its clients would starve the members of other tests in this process.
func TestRelease_Linearizable(t *testing.T) {
	proctest.SkipIfShort(t, "starts Raft members")
	c := startLinear(t)
	var histories [linearClients]linearHistory
	for id := range histories {
		histories[id] = linearHistory{cluster: c, id: id, known: map[string]uint64{}}
	}
	// One round may yield too few writes on a busy machine.
	waitfor.Success(t, "the history is long enough to check", func() error {
		c.runRound(histories[:])
		if changes, _, applied := countAll(histories[:]); changes < linearLeast || applied == 0 {
			return fmt.Errorf("%d writes, of which %d were applied without a response", changes, applied)
		}
		return nil
	})

	last := linearHistory{cluster: c, id: linearClients, known: map[string]uint64{}}
	for position := range linearMembers + 1 { // finally read through every member and the remote client
		last.id = linearClients + position
		last.read()
	}
	history := last.ops
	_, uncertain, applied := countAll(histories[:])
	for i := range histories {
		history = append(history, histories[i].ops...)
		if err := histories[i].err; err != nil {
			t.Error(err)
		}
	}
	end := c.now()
	for i := range history {
		if history[i].Return == 0 {
			history[i].Return = end
		}
	}
	t.Logf("%d changes of %d keys, %d of them without an answer, of which %d or more happened", len(history), linearKeys, uncertain, applied)
	if !porcupine.CheckOperations(linearModel(), history) {
		t.Error("no order of the writes explains their responses")
	}
	c.assertSameState()
}

// runRound lets the clients write during one series of faults.
func (c *linearCluster) runRound(histories []linearHistory) {
	c.t.Helper()
	ctx, stop := context.WithCancel(c.t.Context())
	defer stop()
	var clients sync.WaitGroup
	c.t.Cleanup(clients.Wait) // in case a fault ends the test
	for id := range histories {
		clients.Go(func() { histories[id].run(ctx.Done()) })
	}
	c.injectFault()
	stop()
	clients.Wait()
}

// countAll returns the number of writes, the number of uncertain writes, and how many of those are
// known to have been applied.
func countAll(all []linearHistory) (changes, uncertain, applied int) {
	for i := range all {
		changes += len(all[i].ops)
		uncertain += all[i].uncertain
		applied += all[i].applied
	}
	return changes, uncertain, applied
}

// A linearHistory records the operations of one client.
type linearHistory struct {
	cluster   *linearCluster
	id        int
	known     map[string]uint64 // last known version of each key
	ops       []porcupine.Operation
	uncertain int
	applied   int // uncertain writes that a retry showed to have been applied
	err       error
}

// run writes batches, based on the last known versions, until stop is closed.
func (h *linearHistory) run(stop <-chan struct{}) {
	tick := time.NewTicker(linearEvery)
	defer tick.Stop()
	for round := 0; h.err == nil; round++ {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		var ops []core.Op
		for k := range linearKeys {
			if (round+h.id+k)%2 == 0 {
				ops = append(ops, h.op(round, k))
			}
		}
		h.batch(ops)
	}
}

// op returns the client's next write to key number k.
func (h *linearHistory) op(round, k int) core.Op {
	key := fmt.Sprintf("hot-%d", k)
	op := core.Op{
		Old: core.Record{Key: key, Stripe: k, Version: h.known[key]},
		New: core.Record{Key: key, Stripe: k, State: fmt.Appendf(nil, "client %d round %d", h.id, round)},
	}
	op.Delete = h.known[key] != 0 && round%7 == 6
	return op
}

// read reads every key with a write that is certain to conflict.
func (h *linearHistory) read() {
	for k := range linearKeys {
		op := h.op(0, k)
		op.Old.Version = 1
		h.settle(op)
	}
}

// batch sends a batch, and then retries each uncertain write until its outcome is definite.
func (h *linearHistory) batch(ops []core.Op) {
	call := h.cluster.now()
	results, err := h.send(h.id, ops)
	if err != nil {
		return // the batch certainly had no effect, so it is not recorded
	}
	end := h.cluster.now()
	for i, res := range results {
		if errors.Is(res.Err, core.ErrUncertain) {
			h.settle(ops[i], h.recordUncertain(ops[i], call))
			continue
		}
		h.recordResult(ops[i], res, call, end)
	}
}

// send applies ops through the Store at the given position.
func (h *linearHistory) send(position int, ops []core.Op) ([]core.Result, error) {
	ctx, cancel := context.WithTimeout(h.cluster.t.Context(), 3*time.Second)
	defer cancel()
	a, err := h.cluster.store(position).Apply(ctx, ops)
	return a.Results, err
}

// settle retries a write through different stores until its outcome is definite. The argument
// pending holds the history indexes of earlier uncertain attempts. Those attempts cannot take
// effect afterwards, unless they create the key, which becomes possible again after a deletion.
func (h *linearHistory) settle(op core.Op, pending ...int) {
	for try := 0; ; try++ {
		call := h.cluster.now()
		results, err := h.send(h.id+try, []core.Op{op})
		switch {
		case h.cluster.t.Context().Err() != nil:
			h.err = errors.Join(err, h.cluster.t.Context().Err())
			return
		case err != nil:
			ctxtime.Sleep(h.cluster.t.Context(), linearEvery)
			continue
		case errors.Is(results[0].Err, core.ErrUncertain):
			pending = append(pending, h.recordUncertain(op, call))
			continue
		}
		end := h.cluster.now()
		h.recordResult(op, results[0], call, end)
		if !op.Delete && bytes.Equal(results[0].Current.State, op.New.State) {
			h.applied++
		}
		for _, i := range pending {
			if op.Old.Version != 0 {
				h.ops[i].Return = end
			}
		}
		return
	}
}

// recordUncertain records a write with an unknown outcome and no return time. It returns the
// write's index in the history.
func (h *linearHistory) recordUncertain(op core.Op, call int64) int {
	h.uncertain++
	c := linearChange{key: op.Old.Key, old: op.Old.Version, maybe: true}
	if !op.Delete {
		c.state = string(op.New.State)
	}
	h.ops = append(h.ops, porcupine.Operation{ClientId: h.id, Input: c, Call: call, Output: c})
	return len(h.ops) - 1
}

// recordResult records a write with a definite outcome.
func (h *linearHistory) recordResult(op core.Op, res core.Result, call, end int64) {
	c := linearChange{key: op.Old.Key, old: op.Old.Version, granted: res.Err == nil, version: res.Version}
	if !op.Delete {
		c.state = string(op.New.State)
	}
	switch {
	case errors.Is(res.Err, core.ErrConflict):
		c.version, c.current = res.Current.Version, string(res.Current.State)
	case res.Err != nil:
		h.err = fmt.Errorf("client %d: change of %s: %w", h.id, op.Old.Key, res.Err)
		return
	}
	h.known[c.key] = c.version
	h.ops = append(h.ops, porcupine.Operation{ClientId: h.id, Input: c, Call: call, Output: c, Return: end})
}
