package backendtest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/belfry-io/belfry/core"
)

func concurrentCases() []Case {
	return []Case{
		{"linearizable", []string{
			"All methods are safe for concurrent use by multiple goroutines and multiple processes",
			"Old.Version must equal the stored version, which is 0 for a record that does not exist",
			"If the versions differ, the Op is rejected with ErrConflict",
			"Every write gives its key a version greater than any version that the key has ever had, even across deletion, re-creation, restart and failover",
		}, linearizable},
		{"all methods at once", []string{
			"All methods are safe for concurrent use by multiple goroutines and multiple processes",
		}, concurrentCalls},
	}
}

const (
	clients = 8
	rounds  = 60
	hotKeys = 4
)

// A casChange is one Op and its result in the history given to the linearizability checker.
type casChange struct {
	key     string
	old     uint64
	state   string // new State; empty for a deletion
	granted bool
	version uint64 // version after the Op; 0 if the record does not exist
	current string // stored State, if the Op was rejected
}

// linearizable has many clients write a few keys concurrently and checks that the history is
// linearizable.
func linearizable(e *env) error {
	var (
		histories [clients][]porcupine.Operation
		failures  [clients]error
		wg        sync.WaitGroup
		clock     atomic.Int64 // a logical clock that orders calls and returns
	)
	stores := []core.Store{e.store, e.connect(), e.connect()}
	for id := range clients {
		wg.Go(func() {
			failures[id] = catch(func() error {
				histories[id] = e.runClient(id, stores[id%len(stores)], &clock)
				return nil
			})
		})
	}
	wg.Wait()
	if err := errors.Join(failures[:]...); err != nil {
		return err
	}
	history := slices.Concat(histories[:]...)
	switch porcupine.CheckOperationsTimeout(registerModel(), history, caseTimeout) {
	case porcupine.Ok:
		return nil
	case porcupine.Illegal:
		return fmt.Errorf("the history of %d writes is not linearizable", len(history))
	case porcupine.Unknown: // the checker timed out
	}
	return fmt.Errorf("the linearizability check of %d writes timed out", len(history))
}

// runClient writes the contended keys in batches, using the last version that it saw for each key.
func (e *env) runClient(id int, s core.Store, clock *atomic.Int64) []porcupine.Operation {
	var history []porcupine.Operation
	known := make(map[string]uint64)
	for round := range rounds {
		var ops []core.Op
		for k := range hotKeys {
			if (round+id+k)%2 == 0 {
				ops = append(ops, hotOp(known, id, round, k))
			}
		}
		call := clock.Add(1)
		results := e.applyUntilDefinite(s, ops)
		end := clock.Add(1)
		for i, res := range results {
			c := newCASChange(ops[i], res)
			known[c.key] = c.version
			history = append(history, porcupine.Operation{ClientId: id, Input: c, Call: call, Output: c, Return: end})
		}
	}
	return history
}

// hotOp returns a client's next write to a contended key.
func hotOp(known map[string]uint64, id, round, k int) core.Op {
	key := fmt.Sprintf("hot-%d", k)
	r := dueRecord(key, time.Duration(round)*time.Second)
	r.Stripe = k
	r.State = fmt.Appendf(nil, "client %d round %d", id, round)
	op := core.Op{Old: core.Record{Key: key, Stripe: k, Version: known[key]}, New: r}
	op.Delete = known[key] != 0 && round%5 == 4
	return op
}

// applyUntilDefinite applies a batch and resends uncertain operations until every result is
// definite.
func (e *env) applyUntilDefinite(s core.Store, ops []core.Op) []core.Result {
	results := e.apply(s, ops...).Results
	for i := range results {
		for errors.Is(results[i].Err, core.ErrUncertain) {
			res := e.applyOne(s, ops[i])
			if errors.Is(res.Err, core.ErrConflict) && bytes.Equal(res.Current.State, ops[i].New.State) {
				res = core.Result{Version: res.Current.Version}
			}
			results[i] = res
		}
		if err := results[i].Err; err != nil && !errors.Is(err, core.ErrConflict) {
			failf("apply to %q: %w", ops[i].Old.Key, err)
		}
	}
	return results
}

// newCASChange returns the history entry for an operation and its result.
func newCASChange(op core.Op, res core.Result) casChange {
	c := casChange{key: op.Old.Key, old: op.Old.Version, granted: res.Err == nil, version: res.Version}
	if !op.Delete {
		c.state = string(op.New.State)
	}
	if !c.granted {
		c.version, c.current = res.Current.Version, string(res.Current.State)
	}
	return c
}

// A register is the state of one key in the model.
type register struct {
	version uint64
	highest uint64 // highest version that the key has ever had
	state   string
}

// registerModel models each key as a compare-and-set register whose version only increases.
func registerModel() porcupine.Model {
	return porcupine.Model{
		Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
			var parts [][]porcupine.Operation
			place := make(map[string]int)
			for _, op := range history {
				key := op.Input.(casChange).key //nolint:forcetypeassert // the history contains only this type
				i, seen := place[key]
				if !seen {
					i = len(parts)
					place[key] = i
					parts = append(parts, nil)
				}
				parts[i] = append(parts[i], op)
			}
			return parts
		},
		Init: func() any { return register{} },
		Step: func(state, _, output any) (bool, any) {
			return state.(register).step(output.(casChange)) //nolint:forcetypeassert // the model and the history contain only these types
		},
	}
}

// step reports whether the result of c is valid in this state, and returns the next state.
func (s register) step(c casChange) (bool, any) {
	if !c.granted {
		return c.old != s.version && c.version == s.version && (s.version == 0 || c.current == s.state), s
	}
	if c.old != s.version {
		return false, s
	}
	if c.state == "" {
		return c.version == 0, register{highest: s.highest}
	}
	return c.version > s.highest, register{version: c.version, highest: c.version, state: c.state}
}

// concurrentCalls calls every method from many goroutines. It relies on the race detector and on
// unexpected errors to reveal problems.
func concurrentCalls(e *env) error {
	opened := e.open(e.store, "one")
	f := e.watch(e.store, nil)
	var (
		mu      sync.Mutex
		failure error
		wg      sync.WaitGroup
	)
	for _, c := range calls(opened) {
		for range 4 {
			wg.Go(func() {
				for range 10 {
					if err := c.do(e.ctx, e.store); unexpected(err) {
						mu.Lock()
						failure = errors.Join(failure, fmt.Errorf("%s: %w", c.method, err))
						mu.Unlock()
					}
				}
			})
		}
	}
	wg.Wait()
	return cmp.Or(failure, f.stop())
}

// unexpected reports whether err cannot be explained by contention between concurrent calls.
// ErrUncertain is expected, because several goroutines renew the same session.
func unexpected(err error) bool {
	for _, ok := range []error{core.ErrExists, core.ErrConflict, core.ErrSessionLost, core.ErrUncertain} {
		if errors.Is(err, ok) {
			return false
		}
	}
	return err != nil
}
