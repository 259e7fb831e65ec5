package backendtest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

func dueCases() []Case {
	return []Case{
		{"due order", []string{
			"A Store holds versioned records and indexes them by due time",
			"Due returns the records that match q, ordered by due time and then by key, with their Spec fields left empty",
		}, dueOrder},
		{"due follows changes", []string{
			"The Old field holds the record as the caller read it",
			"The store uses only the Key, Version, Queue, Stripe and Due fields of Old",
			"due time; zero if the record is not in the due index",
		}, dueFollows},
		{"due of refused operations", []string{
			"Old.Version must equal the stored version, which is 0 for a record that does not exist",
			"If the versions differ, the Op is rejected with ErrConflict",
		}, dueRefused},
		{"due at random", []string{
			"A Store holds versioned records and indexes them by due time",
		}, dueRandom},
	}
}

// wholeQueue returns a query for all due records in queue "q" on the given stripes.
func wholeQueue(stripes ...int) core.DueQuery {
	return core.DueQuery{Queue: "q", Stripes: stripes, To: after(1000 * time.Hour), Limit: core.MaxPage}
}

// wantDue checks that the due records in queue "q" on a stripe equal want.
func (e *env) wantDue(s core.Store, stripe int, want []core.Record) error {
	return e.wantDueOf(s, wholeQueue(stripe), want)
}

// wantDueOf checks that the result of q equals want, ignoring the Spec of each record in want.
func (e *env) wantDueOf(s core.Store, q core.DueQuery, want []core.Record) error {
	got, err := s.Due(e.ctx, q)
	if err != nil {
		return fmt.Errorf("due: %w", err)
	}
	if err := compareRecords(got, withoutSpecs(want...)); err != nil {
		return fmt.Errorf("due: %w", err)
	}
	return nil
}

// dueOrder writes records in arbitrary order and checks that Due sorts them.
func dueOrder(e *env) error {
	recs := e.createAll(e.store,
		dueRecord("d", 2*time.Second),
		dueRecord("c", time.Second),
		dueRecord("b", 3*time.Second),
		dueRecord("B", time.Second),
		dueRecord("a", time.Second),
		dueRecord("aa", time.Second),
		dueRecord("e", time.Second+time.Microsecond),
		record("never"),
	)
	want := []core.Record{recs[3], recs[4], recs[5], recs[1], recs[6], recs[0], recs[2]}
	return e.wantDue(e.store, 7, want)
}

// dueFollows repeatedly changes a record's queue and due time, and checks the due index after each
// change.
func dueFollows(e *env) error {
	r := e.mustApply(e.store, create(record("a")))
	e.mustApply(e.store, create(dueRecord("b", 1500*time.Millisecond)))
	moves := []func(*core.Record){
		func(r *core.Record) { r.Due = after(time.Second) },
		func(r *core.Record) { r.Due = after(2 * time.Second) },
		func(r *core.Record) { r.State = []byte("due stays") },
		func(r *core.Record) { r.Due = after(time.Second) },
		func(r *core.Record) { r.Queue = "another" },
		func(r *core.Record) { r.Queue, r.Due = "q", after(3*time.Second) },
		func(r *core.Record) { r.Due = time.Time{} },
		func(r *core.Record) { r.Queue = "another" },
		func(r *core.Record) { r.Queue, r.Due = "", after(time.Second) },
	}
	for i, move := range moves {
		next := r
		move(&next)
		r = e.mustApply(e.store, update(r, next))
		if err := e.checkIndexEntry(r); err != nil {
			return fmt.Errorf("move %d: %w", i, err)
		}
	}
	gone := e.mustApply(e.store, remove(r))
	return e.checkIndexEntry(gone)
}

// checkIndexEntry checks that r appears in the due index only under its own queue and due time.
func (e *env) checkIndexEntry(r core.Record) error {
	for _, queue := range []string{"q", "another", ""} {
		q := wholeQueue(7)
		q.Queue = queue
		got, err := e.store.Due(e.ctx, q)
		if err != nil {
			return fmt.Errorf("due: %w", err)
		}
		got = slices.DeleteFunc(got, func(o core.Record) bool { return o.Key != r.Key })
		var want []core.Record
		if r.Queue == queue && !r.Due.IsZero() {
			want = withoutSpecs(r)
		}
		if err := compareRecords(got, want); err != nil {
			return fmt.Errorf("due in queue %q: %w", queue, err)
		}
	}
	return nil
}

// dueRefused checks that rejected operations do not change the due index.
func dueRefused(e *env) error {
	r := e.mustApply(e.store, create(dueRecord("a", time.Second)))
	stale := r
	stale.Version++
	for _, op := range []core.Op{
		create(dueRecord("a", time.Hour)),
		update(stale, dueRecord("a", time.Hour)),
		update(stale, record("a")),
		remove(stale),
		update(core.Record{Key: "b", Version: 3, Stripe: 7}, dueRecord("b", time.Hour)),
	} {
		e.mustRefuse(e.store, op, core.ErrConflict)
		if err := e.wantDue(e.store, 7, []core.Record{r}); err != nil {
			return fmt.Errorf("after a rejected operation: %w", err)
		}
	}
	return nil
}

// dueRandom applies random batches and compares the whole due index with a model after each batch.
func dueRandom(e *env) error {
	const seed = 1
	rnd := rand.New(rand.NewPCG(seed, seed))
	model := make(map[string]core.Record)
	for round := range 12 {
		var ops []core.Op
		for _, i := range rnd.Perm(200)[:60] {
			key := fmt.Sprintf("key-%d", i)
			old, there := model[key]
			next := record(key)
			next.Stripe = i % 4
			next.Due = after(time.Duration(rnd.IntN(20)) * time.Second)
			switch {
			case !there:
				ops = append(ops, create(next))
			case rnd.IntN(4) == 0:
				ops = append(ops, remove(old))
			default:
				if rnd.IntN(5) == 0 {
					next.Due = time.Time{}
				}
				ops = append(ops, update(old, next))
			}
		}
		recs := e.mustApplyAll(e.store, ops)
		for _, r := range recs {
			if model[r.Key] = r; r.Version == 0 {
				delete(model, r.Key)
			}
		}
		if err := e.wantDueOf(e.store, wholeQueue(0, 1, 2, 3), dueRecords(model)); err != nil {
			return fmt.Errorf("seed %d, round %d: %w", seed, round, err)
		}
	}
	return nil
}

// dueRecords returns the records of the model that have a due time, in index order.
func dueRecords(model map[string]core.Record) []core.Record {
	var due []core.Record
	for _, r := range model {
		if !r.Due.IsZero() {
			due = append(due, r)
		}
	}
	slices.SortFunc(due, func(a, b core.Record) int {
		return cmp.Or(a.Due.Compare(b.Due), cmp.Compare(a.Key, b.Key))
	})
	return due
}
