package backendtest

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

func batchCases() []Case {
	return []Case{
		{"batch items are independent", []string{
			"Each operation is atomic, but the batch is neither atomic nor ordered",
			"A rejected operation does not affect the other operations",
		}, batchIndependent},
		{"batch results in order", []string{
			"On success, Apply returns one result per operation, in the order of the operations",
			"Applied is the response to a call of Apply",
		}, batchOrder},
		{"batch of a thousand", []string{
			"Apply applies a batch of up to 1,000 operations on distinct keys",
		}, batchMaxSize},
		{"batch names a key twice", []string{
			"If Apply returns an error for the whole batch, none of the operations will ever take effect",
			"A batch that contains the same key twice is rejected as a whole with [ErrInvalid]",
		}, batchDuplicateKey},
		{"result errors", []string{
			"Err is either nil or an error that matches [ErrConflict], [ErrUncertain], [ErrMoved] or [ErrInvalid]",
			"Any error outside this list must mean that the Op was not applied and never will be",
		}, resultErrors},
		{"memory of a batch", []string{
			"After Apply returns, the caller may reuse an operation's memory, unless the operation's result is [ErrUncertain]",
		}, batchMemory},
		{"empty batch", []string{
			"An empty batch is treated like any other: Apply either fails with [ErrEpoch] or sets the Now, Epoch and Server fields of its response",
		}, emptyBatch},
		{"clock", []string{
			"the store's time at some point during the call; zero if the store has no clock",
		}, storeClock},
	}
}

// batchIndependent mixes valid and rejected operations in one batch and checks that they do not
// affect each other.
func batchIndependent(e *env) error {
	recs := e.createAll(e.store, record("a"), record("b"), record("c"))
	stale := recs[1]
	stale.Version += 7
	ops := []core.Op{
		create(record("a")), // conflict: the record exists
		update(recs[2], dueRecord("c", time.Second)),
		update(stale, record("b")), // conflict
		create(record("d")),
		remove(core.Record{Key: "e", Version: 5}), // conflict: the record does not exist
		create(record("f")),
		create(record("bad\nkey")), // invalid
		create(dueRecord("g", time.Second)),
		create(record("h")),
	}
	results := e.apply(e.store, ops...).Results
	want := []error{core.ErrConflict, nil, core.ErrConflict, nil, core.ErrConflict, nil, core.ErrInvalid, nil, nil}
	for i, res := range results {
		if !errors.Is(res.Err, want[i]) {
			return fmt.Errorf("operation %d on %q: got %v, want %v", i, ops[i].Old.Key, res.Err, want[i])
		}
	}
	for i, res := range results {
		if want[i] != nil {
			continue
		}
		if err := e.wantRecords(e.store, applied(ops[i], res)); err != nil {
			return err
		}
	}
	return e.wantRecords(e.store, recs[0], recs[1], core.Record{Key: "e"})
}

// batchMemory overwrites the buffers of a batch after Apply and checks that the stored data is
// unchanged.
func batchMemory(e *env) error {
	r := record("a")
	r.State, r.Spec = []byte("state of a"), []byte("spec of a")
	entry := core.Entry{Time: baseTime, Data: []byte("data of a")}
	op := create(r)
	op.History = []core.Entry{entry}
	ops := []core.Op{op}
	a, err := e.store.Apply(e.ctx, ops)
	if err != nil || a.Results[0].Err != nil {
		return fmt.Errorf("apply: %v, error %w", a.Results, err)
	}
	clear(r.State)
	clear(r.Spec)
	clear(entry.Data)
	ops[0] = core.Op{}
	want := record("a")
	want.Version = a.Results[0].Version
	if err := e.wantRecords(e.store, want); err != nil {
		return err
	}
	log, err := e.store.Log(e.ctx, core.LogQuery{Key: "a", Limit: 1})
	if err != nil || len(log) != 1 || string(log[0].Data) != "data of a" {
		return fmt.Errorf("log after the batch's buffers were overwritten: %v, error %w", log, err)
	}
	return nil
}

// batchOrder sends unsorted keys across many stripes and queues and checks the order of the
// results.
func batchOrder(e *env) error {
	var ops []core.Op
	for i := range 60 {
		r := dueRecord(fmt.Sprintf("key-%02d", i*37%60), time.Duration(i)*time.Second)
		r.Stripe, r.Queue = i*61%4096, fmt.Sprintf("q%d", i%3)
		ops = append(ops, create(r))
	}
	recs := e.mustApplyAll(e.store, ops)
	if err := e.wantRecords(e.store, recs...); err != nil {
		return err
	}
	ops = ops[:0]
	for i, r := range recs {
		if i%2 == 0 {
			r.Version++ // force a conflict
		}
		ops = append(ops, update(r, r))
	}
	results := e.apply(e.store, ops...).Results
	for i, res := range results {
		if i%2 == 0 && (!errors.Is(res.Err, core.ErrConflict) || res.Current.Key != recs[i].Key) {
			return fmt.Errorf("result %d is for key %q (%v), want a conflict on %q", i, res.Current.Key, res.Err, recs[i].Key)
		}
		if i%2 == 1 && res.Err != nil {
			return fmt.Errorf("result %d has error %w, want nil", i, res.Err)
		}
	}
	return nil
}

// batchMaxSize checks that a batch of the maximum size is accepted and a larger batch is rejected.
func batchMaxSize(e *env) error {
	var ops []core.Op
	for i := range core.MaxBatch + 1 {
		r := dueRecord(fmt.Sprintf("key-%04d", i), time.Duration(i)*time.Millisecond)
		r.Stripe = i % 64
		ops = append(ops, create(r))
	}
	if a, err := e.store.Apply(e.ctx, ops); !errors.Is(err, core.ErrInvalid) {
		return fmt.Errorf("%d operations: got %d results and %v, want %w", len(ops), len(a.Results), err, core.ErrInvalid)
	}
	if err := e.wantList(e.store, core.ListQuery{Limit: 10}, nil); err != nil {
		return fmt.Errorf("after an oversized batch: %w", err)
	}
	recs := e.mustApplyAll(e.store, ops[:core.MaxBatch])
	got := e.listAll(e.store, core.ListQuery{Limit: core.MaxPage, Spec: true})
	return compareRecords(got, recs)
}

// batchDuplicateKey checks that a batch is rejected if any combination of its operations shares a
// key.
func batchDuplicateKey(e *env) error {
	recs := e.createAll(e.store, record("a"), record("b"))
	a := recs[0]
	next := a
	next.State = []byte("next")
	twice := map[string][]core.Op{
		"two updates":                     {update(a, next), create(record("c")), update(a, next)},
		"deletion and update":             {remove(a), update(a, next)},
		"deletion and creation":           {remove(a), create(record("a"))},
		"two creations":                   {create(record("c")), create(record("c"))},
		"updates on two stripes":          {update(a, next), {Old: core.Record{Key: "a", Stripe: 8}, New: next}},
		"update and conflicting creation": {update(a, next), create(record("a"))},
	}
	for name, ops := range twice {
		if _, err := e.store.Apply(e.ctx, ops); !errors.Is(err, core.ErrInvalid) {
			return fmt.Errorf("%s of a key in one batch: got %v, want %w", name, err, core.ErrInvalid)
		}
		if err := e.wantRecords(e.store, recs[0], recs[1], core.Record{Key: "c"}); err != nil {
			return fmt.Errorf("after %s of a key in one batch: %w", name, err)
		}
	}
	return nil
}

// resultErrors checks the errors returned for operations that cannot be applied.
func resultErrors(e *env) error {
	good := record("a")
	bad := []core.Op{
		create(record("a\x00b")),
		update(core.Record{Key: "c", Version: 9}, good),
		{Old: core.Record{Key: "d"}, New: core.Record{State: make([]byte, core.MaxState+1)}},
		{Old: core.Record{Key: "e", Stripe: 4096}, New: good},
		{Old: core.Record{Key: "f", Stripe: -1}, New: good},
		{Old: core.Record{Key: "g"}, New: good, History: []core.Entry{{Slot: core.MaxSlots}}},
		{Old: core.Record{Key: "h"}, New: good, History: []core.Entry{{Slot: -1}}},
		create(record(strings.Repeat("k", core.MaxKey+1))),
	}
	results := e.apply(e.store, bad...).Results
	for i, res := range results {
		if !errors.Is(res.Err, core.ErrConflict) && !errors.Is(res.Err, core.ErrInvalid) {
			return fmt.Errorf("operation %d on %.20q: got %v, want ErrConflict or ErrInvalid", i, bad[i].Old.Key, res.Err)
		}
	}
	if err := e.wantList(e.store, core.ListQuery{Limit: 10}, nil); err != nil {
		return fmt.Errorf("after rejected operations: %w", err)
	}
	return nil
}

// emptyBatch checks that an empty batch returns the store's time, epoch and server.
func emptyBatch(e *env) error {
	for _, ops := range [][]core.Op{nil, {}} {
		a := e.apply(e.store, ops...)
		if len(a.Results) != 0 || a.Epoch == "" || a.Server == "" || a.Now.IsZero() != e.place.NoClock {
			return fmt.Errorf("apply an empty batch: got %d results, now %v, epoch %q, server %q",
				len(a.Results), a.Now, a.Epoch, a.Server)
		}
	}
	return nil
}

// storeClock checks that the store's clock advances, or is zero if the store has no clock.
func storeClock(e *env) error {
	before := e.apply(e.store)
	e.wait(50 * time.Millisecond)
	next := e.apply(e.store, create(record("a")))
	switch passed := next.Now.Sub(before.Now); {
	case e.place.NoClock && (!before.Now.IsZero() || !next.Now.IsZero()):
		return fmt.Errorf("a store without a clock returned the time %v, want zero", next.Now)
	case e.place.NoClock:
		return nil
	case passed < 10*time.Millisecond || passed > caseTimeout:
		return fmt.Errorf("after 50 ms the store's clock went from %v to %v", before.Now, next.Now)
	case next.Now.Location() != time.UTC || !next.Now.Equal(truncateMicros(next.Now)):
		return fmt.Errorf("the store returned the time %v, want whole microseconds in UTC", next.Now)
	}
	return nil
}
