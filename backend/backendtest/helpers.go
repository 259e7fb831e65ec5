package backendtest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// baseTime is the reference time of the cases. It is a whole microsecond but not a whole
// millisecond.
var baseTime = time.Date(2030, time.January, 2, 3, 4, 5, 678_901_000, time.UTC)

// after returns the time d after baseTime.
func after(d time.Duration) time.Time { return baseTime.Add(d) }

// record returns a new record in queue "q" and stripe 7, with a State and a Spec but no due time.
func record(key string) core.Record {
	return core.Record{Key: key, Queue: "q", Stripe: 7, Spec: []byte("spec of " + key), State: []byte("state of " + key)}
}

// dueRecord returns a new record that is due d after baseTime.
func dueRecord(key string, d time.Duration) core.Record {
	r := record(key)
	r.Due = after(d)
	return r
}

// create returns the Op that creates r.
func create(r core.Record) core.Op {
	return core.Op{Old: core.Record{Key: r.Key, Stripe: r.Stripe}, New: r}
}

// update returns the Op that replaces the previously read record old with r.
func update(old, r core.Record) core.Op { return core.Op{Old: old, New: r} }

// remove returns the Op that deletes the previously read record r.
func remove(r core.Record) core.Op { return core.Op{Old: r, Delete: true} }

// apply applies the Ops in one request, which must be accepted as a whole.
func (e *env) apply(s core.Store, ops ...core.Op) core.Applied {
	a, err := s.Apply(e.ctx, ops)
	if err == nil {
		err = checkResultCount(ops, a.Results)
	}
	if err != nil {
		failf("apply %d operations: %w", len(ops), err)
	}
	return a
}

// checkResultCount checks that there is one result for each Op.
func checkResultCount(ops []core.Op, results []core.Result) error {
	if len(results) != len(ops) {
		return fmt.Errorf("%d results for %d operations", len(results), len(ops))
	}
	return nil
}

// applyOne applies a single Op and returns its result.
func (e *env) applyOne(s core.Store, op core.Op) core.Result {
	return e.apply(s, op).Results[0]
}

// resolveUncertain resends an Op whose result is uncertain, as the engine does. Any store may lose
// a response, especially on a busy machine. If the result is still uncertain after a few seconds,
// it is returned as is.
func (e *env) resolveUncertain(s core.Store, op core.Op, res core.Result) core.Result {
	for range 50 {
		if !errors.Is(res.Err, core.ErrUncertain) {
			break
		}
		e.wait(100 * time.Millisecond)
		a, err := s.Apply(e.ctx, []core.Op{op})
		if err != nil || len(a.Results) != 1 {
			continue // this attempt was not applied, and the earlier attempt is still uncertain
		}
		again := a.Results[0]
		if errors.Is(again.Err, core.ErrConflict) && isResultOf(op, again.Current) {
			again = core.Result{Version: again.Current.Version}
		}
		res = again
	}
	return res
}

// isResultOf reports whether r is the record that applying op would produce.
func isResultOf(op core.Op, r core.Record) bool {
	if op.Delete {
		return r.Version == 0
	}
	return r.Version != 0 && r.Version != op.Old.Version && bytes.Equal(r.State, op.New.State)
}

// mustApply applies an Op that must succeed and returns the resulting record.
func (e *env) mustApply(s core.Store, op core.Op) core.Record {
	return e.mustApplyAll(s, []core.Op{op})[0]
}

// applied returns the record produced by a successful Op.
func applied(op core.Op, res core.Result) core.Record {
	if op.Delete {
		return core.Record{Key: op.Old.Key}
	}
	r := op.New
	r.Key, r.Stripe, r.Version = op.Old.Key, op.Old.Stripe, res.Version
	if len(r.Spec) == 0 {
		r.Spec = op.Old.Spec
	}
	return r
}

// mustRefuse applies an Op that must be rejected with the error want.
func (e *env) mustRefuse(s core.Store, op core.Op, want error) core.Result {
	res := e.applyOne(s, op)
	if !errors.Is(res.Err, want) {
		failf("apply to %q at version %d: got %v, want %w", op.Old.Key, op.Old.Version, res.Err, want)
	}
	return res
}

// createAll creates the records in batches and returns them as stored. Every operation must
// succeed.
func (e *env) createAll(s core.Store, recs ...core.Record) []core.Record {
	ops := make([]core.Op, len(recs))
	for i, r := range recs {
		ops[i] = create(r)
	}
	return e.mustApplyAll(s, ops)
}

// mustApplyAll applies the Ops in batches of 1,000 and returns the resulting records. Every
// operation must succeed.
func (e *env) mustApplyAll(s core.Store, ops []core.Op) []core.Record {
	var recs []core.Record
	for batch := range slices.Chunk(ops, core.MaxBatch) {
		results := e.apply(s, batch...).Results
		for i, res := range results {
			res = e.resolveUncertain(s, batch[i], res)
			if res.Err != nil {
				failf("apply to %q at version %d: %w", batch[i].Old.Key, batch[i].Old.Version, res.Err)
			}
			recs = append(recs, applied(batch[i], res))
		}
	}
	return recs
}

// get reads one record with its Spec.
func (e *env) get(s core.Store, key string) core.Record {
	return e.getAll(s, key)[0]
}

// getAll reads several records with their Specs in one request.
func (e *env) getAll(s core.Store, keys ...string) []core.Record {
	recs, err := s.Get(e.ctx, core.GetQuery{Keys: keys, Spec: true})
	if err != nil {
		failf("get %q: %w", keys, err)
	}
	if len(recs) != len(keys) {
		failf("get %q: %d records for %d keys", keys, len(recs), len(keys))
	}
	return recs
}

// allPages calls read until it returns an empty page, and checks the size of each page. It calls
// advance with the last item of each page.
func (e *env) allPages[T any](method string, limit int, size func(T) int, read func() ([]T, error), advance func(last T)) []T {
	const maxPages = 20_000
	var all []T
	for pages := 0; ; pages++ {
		page, err := read()
		total := 0
		for _, item := range page {
			total += size(item)
		}
		switch {
		case err != nil:
			failf("%s: %w", method, err)
		case len(page) == 0:
			return all
		case len(page) > limit || total > 6<<20:
			failf("%s: page has %d items and %d bytes, want at most %d items and about 4 MiB", method, len(page), total, limit)
		case pages == maxPages:
			failf("%s: pagination did not end after %d pages", method, maxPages)
		}
		all = append(all, page...)
		advance(page[len(page)-1])
	}
}

func recordSize(r core.Record) int { return len(r.Key) + len(r.State) + len(r.Spec) }

// wantRecords reads the keys of want in one request and compares the results with want. A wanted
// record with version 0 must not exist.
func (e *env) wantRecords(s core.Store, want ...core.Record) error {
	got := e.getAll(s, keys(want)...)
	for i := range want {
		if want[i].Version != 0 {
			if err := compareRecord(got[i], want[i]); err != nil {
				return fmt.Errorf("get: %w", err)
			}
		} else if got[i].Version != 0 {
			return fmt.Errorf("get %q: version %d, want no record", want[i].Key, got[i].Version)
		}
	}
	return nil
}

// compareRecord returns an error that describes how got differs from want. The due time of want is
// truncated to microseconds first.
func compareRecord(got, want core.Record) error {
	bad := func(field string, has, wants any) error {
		return fmt.Errorf("record %.80q: %s is %.80s, want %.80s", want.Key, field, fmt.Sprint(has), fmt.Sprint(wants))
	}
	switch {
	case got.Key != want.Key:
		return bad("Key", got.Key, want.Key)
	case got.Version != want.Version:
		return bad("Version", got.Version, want.Version)
	case got.Queue != want.Queue:
		return bad("Queue", got.Queue, want.Queue)
	case got.Stripe != want.Stripe:
		return bad("Stripe", got.Stripe, want.Stripe)
	case !got.Due.Equal(truncateMicros(want.Due)):
		return bad("Due", got.Due, truncateMicros(want.Due))
	case !bytes.Equal(got.State, want.State):
		return bad(fmt.Sprintf("State (%d, want %d bytes)", len(got.State), len(want.State)), string(got.State), string(want.State))
	case !bytes.Equal(got.Spec, want.Spec):
		return bad(fmt.Sprintf("Spec (%d, want %d bytes)", len(got.Spec), len(want.Spec)), string(got.Spec), string(want.Spec))
	case got.Due.Location() != time.UTC:
		return bad("time zone of Due", got.Due.Location(), time.UTC)
	}
	return nil
}

// truncateMicros converts t to UTC and truncates it to microseconds.
func truncateMicros(t time.Time) time.Time { return t.UTC().Truncate(time.Microsecond) }

// compareRecords returns an error that describes the first difference between two lists of records.
func compareRecords(got, want []core.Record) error {
	if len(got) != len(want) {
		return fmt.Errorf("got %d records %.200q, want %d records %.200q", len(got), keys(got), len(want), keys(want))
	}
	for i := range got {
		if err := compareRecord(got[i], want[i]); err != nil {
			return fmt.Errorf("index %d: %w", i, err)
		}
	}
	return nil
}

// keys returns the keys of the records.
func keys(recs []core.Record) []string {
	out := make([]string, len(recs))
	for i, r := range recs {
		out[i] = r.Key
	}
	return out
}

// withoutSpecs returns copies of the records with Spec set to nil.
func withoutSpecs(recs ...core.Record) []core.Record {
	out := slices.Clone(recs)
	for i := range out {
		out[i].Spec = nil
	}
	return out
}
