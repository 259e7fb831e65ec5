package backendtest

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
)

func getCases() []Case {
	return []Case{
		{"get", []string{
			"A GetQuery lists the records to read",
			"Get returns one record per key, in the order of the keys",
			"A record that does not exist has Version 0",
		}, getOrder},
		{"get spec", []string{
			"whether to return each record's Spec; if false, Spec is nil",
		}, getSpec},
		{"get a thousand", []string{
			"at most 1,000 keys",
		}, getMaxKeys},
	}
}

// getOrder reads unsorted keys, including missing keys and a duplicate, and checks the order of the
// results.
func getOrder(e *env) error {
	a := e.mustApply(e.store, create(record("a")))
	r := record("b")
	r.Stripe, r.Queue, r.Due = 4095, "another", after(time.Second)
	b := e.mustApply(e.store, create(r))
	got, err := e.store.Get(e.ctx, core.GetQuery{Keys: []string{"b", "none", "a", "A", "b"}, Spec: true})
	if err != nil {
		return fmt.Errorf("get: %w", err)
	}
	if len(got) != 5 {
		return fmt.Errorf("%d records for 5 keys", len(got))
	}
	if got[1].Version != 0 || got[3].Version != 0 {
		return fmt.Errorf("absent records have versions %d and %d, want 0", got[1].Version, got[3].Version)
	}
	if err := compareRecords([]core.Record{got[0], got[2], got[4]}, []core.Record{b, a, b}); err != nil {
		return err
	}
	got, err = e.store.Get(e.ctx, core.GetQuery{})
	if err != nil || len(got) != 0 {
		return fmt.Errorf("get with no keys: %d records, error %v", len(got), err)
	}
	return nil
}

// getSpec reads a record with and without its Spec.
func getSpec(e *env) error {
	r := e.mustApply(e.store, create(record("a")))
	for _, spec := range []bool{true, false} {
		got, err := e.store.Get(e.ctx, core.GetQuery{Keys: []string{"a"}, Spec: spec})
		if err != nil || len(got) != 1 {
			return fmt.Errorf("get: %d records, error %v", len(got), err)
		}
		want := r
		if !spec {
			want.Spec = nil
		}
		if err := compareRecord(got[0], want); err != nil {
			return fmt.Errorf("get with Spec set to %t: %w", spec, err)
		}
		if !spec && got[0].Spec != nil {
			return errors.New("the Spec field was not requested but is a non-nil empty slice, want nil")
		}
	}
	return nil
}

// getMaxKeys checks that Get accepts the maximum number of keys and rejects one more.
func getMaxKeys(e *env) error {
	var (
		recs []core.Record
		q    core.GetQuery
	)
	for i := range core.MaxBatch {
		r := record(strconv.Itoa(i))
		r.Stripe = i % 64
		recs = append(recs, r)
		q.Keys = append(q.Keys, r.Key)
	}
	want := e.createAll(e.store, recs...)
	got, err := e.store.Get(e.ctx, q)
	if err != nil {
		return fmt.Errorf("get %d keys: %w", len(q.Keys), err)
	}
	if err := compareRecords(got, withoutSpecs(want...)); err != nil {
		return err
	}
	q.Keys = append(q.Keys, "more")
	if _, err := e.store.Get(e.ctx, q); !errors.Is(err, core.ErrInvalid) {
		return fmt.Errorf("get %d keys: got %v, want %w", len(q.Keys), err, core.ErrInvalid)
	}
	return nil
}
