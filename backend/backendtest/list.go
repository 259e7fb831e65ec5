package backendtest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/belfry-io/belfry/core"
)

func listCases() []Case {
	return []Case{
		{"list", []string{
			"A ListQuery selects records by key",
			"return only keys greater than this",
		}, list},
		{"list pages", []string{
			"Only an empty page marks the end of the results; a partly filled page does not",
		}, listPages},
		{"list while others write", []string{
			"List returns the matching records in bytewise key order",
			"If a matching record exists for the whole duration of the call, the result includes it",
		}, listWhileWriting},
	}
}

// wantList checks that the result of q equals want.
func (e *env) wantList(s core.Store, q core.ListQuery, want []core.Record) error {
	got, err := s.List(e.ctx, q)
	if err != nil {
		return fmt.Errorf("list: %w", err)
	}
	if err := compareRecords(got, want); err != nil {
		return fmt.Errorf("list: %w", err)
	}
	return nil
}

// listAll reads all pages of records.
func (e *env) listAll(s core.Store, q core.ListQuery) []core.Record {
	read := func() ([]core.Record, error) { return s.List(e.ctx, q) }
	return e.allPages("list", q.Limit, recordSize, read, func(last core.Record) { q.After = last.Key })
}

// list queries the keys with various prefixes, start keys and limits.
func list(e *env) error {
	names := []string{"B", "a", "a/", "a/1", "a/10", "a/2", "aa", "b", "z", "é", "€"}
	var recs []core.Record
	for i, k := range names {
		r := record(k)
		r.Stripe = i * 99
		recs = append(recs, r)
	}
	slices.Reverse(recs)
	recs = e.createAll(e.store, recs...)
	slices.Reverse(recs)
	cases := []struct {
		prefix, after string
		limit         int
		want          []core.Record
	}{
		{"", "", 100, recs},
		{"", "", 3, recs[:3]},
		{"", "a/1", 2, recs[4:6]},
		{"", "a/11", 2, recs[5:7]},
		{"", "€", 5, nil},
		{"a/", "", 100, recs[2:6]},
		{"a/", "a/1", 100, recs[4:6]},
		{"a/", "A", 2, recs[2:4]},
		{"a/", "b", 100, nil},
		{"a/1", "", 100, recs[3:5]},
		{"a", "", 100, recs[1:7]},
		{"é", "", 100, recs[9:10]},
		{"none", "", 100, nil},
		{"*", "", 100, nil},
	}
	for _, c := range cases {
		q := core.ListQuery{Prefix: c.prefix, After: c.after, Limit: c.limit}
		if err := e.wantList(e.store, q, withoutSpecs(c.want...)); err != nil {
			return fmt.Errorf("prefix %q after %q: %w", c.prefix, c.after, err)
		}
		q.Spec = true
		if err := e.wantList(e.store, q, c.want); err != nil {
			return fmt.Errorf("prefix %q after %q with Spec: %w", c.prefix, c.after, err)
		}
	}
	return nil
}

// listPages paginates through a listing, using several page sizes.
func listPages(e *env) error {
	var recs []core.Record
	for i := range 50 {
		r := record(fmt.Sprintf("job/%02d", i))
		r.Stripe = i * 31 % 64
		recs = append(recs, r)
	}
	want := e.createAll(e.store, recs...)
	e.createAll(e.store, record("job"), record("jobs"))
	for _, limit := range []int{1, 2, 7, 49, 50, 51} {
		got := e.listAll(e.store, core.ListQuery{Prefix: "job/", Limit: limit, Spec: true})
		if err := compareRecords(got, want); err != nil {
			return fmt.Errorf("in pages of %d: %w", limit, err)
		}
	}
	return nil
}

// listWhileWriting lists the records repeatedly while another connection creates and deletes every
// second key.
func listWhileWriting(e *env) error {
	var stay, leave []core.Record
	for i := range 40 {
		stay = append(stay, record(fmt.Sprintf("key-%02d-stays", i)))
		leave = append(leave, record(fmt.Sprintf("key-%02d-comes-and-goes", i)))
	}
	e.createAll(e.store, stay...)
	if err := e.listDuringDelete(stay, leave[0]); err != nil {
		return err
	}
	writer := e.connect()
	var (
		stop    = make(chan struct{})
		failure error
		wg      sync.WaitGroup
	)
	wg.Go(func() { failure = catch(func() error { return e.churn(writer, leave, stop) }) })
	var err error
	for i := 0; i < 25 && err == nil; i++ {
		err = catch(func() error { return checkListing(e.listAll(e.store, core.ListQuery{Limit: 7}), stay) })
	}
	close(stop)
	wg.Wait()
	return cmp.Or(err, failure)
}

// listDuringDelete deletes a record of the first page before it requests the second page.
func (e *env) listDuringDelete(stay []core.Record, leaves core.Record) error {
	there := e.mustApply(e.store, create(leaves))
	first, err := e.store.List(e.ctx, core.ListQuery{Limit: 7})
	if err != nil {
		return fmt.Errorf("list: %w", err)
	}
	if len(first) == 0 {
		return errors.New("list: the first page is empty")
	}
	e.mustApply(e.store, remove(there))
	rest := e.listAll(e.store, core.ListQuery{Limit: 7, After: first[len(first)-1].Key})
	return checkListing(append(first, rest...), stay)
}

// churn creates and deletes the records in turn until stop is closed.
func (e *env) churn(s core.Store, recs []core.Record, stop <-chan struct{}) error {
	for i := 0; ; i++ {
		select {
		case <-stop:
			return nil
		default:
		}
		r := e.mustApply(s, create(recs[i%len(recs)]))
		e.mustApply(s, remove(r))
	}
}

// checkListing checks that a listing is sorted, has no duplicates and includes every record in
// stay.
func checkListing(got, stay []core.Record) error {
	names := keys(got)
	if !slices.IsSorted(names) || len(slices.Compact(slices.Clone(names))) != len(names) {
		return fmt.Errorf("list: keys are out of order or duplicated: %.500q", names)
	}
	names = slices.DeleteFunc(names, func(k string) bool { return !strings.HasSuffix(k, "-stays") })
	if !slices.Equal(names, keys(stay)) {
		return fmt.Errorf("list: %d records existed throughout the call, but %d were returned", len(stay), len(names))
	}
	return nil
}
