package backendtest

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

func dueRangeCases() []Case {
	return []Case{
		{"due range", []string{
			"A DueQuery selects records from the given queue and stripes",
			"A record matches if its due time is at or after From and before To",
			"together with Stripe, selects the partition of the due index",
			"0 to 4095; computed from the key by the engine and never changed",
		}, dueRange},
		{"due count", []string{
			"CountDue returns the number of records that Due would return for q over all pages",
		}, dueCount},
		{"due pages at equal times", []string{
			"among records due exactly at From, return only greater keys; to paginate, pass the last record's Due and Key",
			"Only an empty page marks the end of the results; a partly filled page does not",
		}, duePages},
		{"limits of pages", []string{
			"maximum page size, 1 to 10,000",
			"A page of results holds at most q.Limit items, and its total size is capped at about 4 MiB",
		}, pageLimits},
		{"microseconds", []string{
			"Times are in UTC and are truncated to microseconds",
		}, microseconds},
	}
}

// dueRange queries the due index with various stripes and time ranges.
func dueRange(e *env) error {
	var recs []core.Record
	for i, stripe := range []int{0, 1, 4095, 1, 0} {
		r := dueRecord(fmt.Sprint("key-", i), time.Duration(i)*time.Second)
		r.Stripe = stripe
		recs = append(recs, r)
	}
	other := dueRecord("other", time.Second)
	other.Queue = "q2"
	recs = e.createAll(e.store, append(recs, other)...)
	all := []int{0, 1, 4095}
	cases := []struct {
		stripes  []int
		from, to time.Duration
		want     []int
	}{
		{all, 0, time.Hour, []int{0, 1, 2, 3, 4}},
		{all, time.Second, 3 * time.Second, []int{1, 2}},
		{all, time.Second + time.Microsecond, 3*time.Second + time.Microsecond, []int{2, 3}},
		{all, time.Second, time.Second, nil},
		{all, 3 * time.Second, time.Second, nil},
		{[]int{1}, 0, time.Hour, []int{1, 3}},
		{[]int{4095, 0}, 0, time.Hour, []int{0, 2, 4}},
		{[]int{1, 1, 1}, 0, time.Hour, []int{1, 3}},
		{[]int{2, 3}, 0, time.Hour, nil},
		{nil, 0, time.Hour, nil},
	}
	for _, c := range cases {
		var want []core.Record
		for _, i := range c.want {
			want = append(want, recs[i])
		}
		q := core.DueQuery{Queue: "q", Stripes: c.stripes, From: after(c.from), To: after(c.to), Limit: 100}
		if err := e.wantDueOf(e.store, q, want); err != nil {
			return fmt.Errorf("stripes %d from %v to %v: %w", c.stripes, c.from, c.to, err)
		}
	}
	q := core.DueQuery{Queue: "none", Stripes: all, To: after(time.Hour), Limit: 100}
	return e.wantDueOf(e.store, q, nil)
}

// dueCount counts ranges whose ends have several records. A store need not implement
// [core.DueCounter].
func dueCount(e *env) error {
	counter, ok := optionalOf[core.DueCounter](e, e.store)
	if !ok {
		return nil
	}
	const perSecond = 30
	recs := []core.Record{dueRecord("other", time.Second)}
	recs[0].Queue = "q2"
	for i := range 10 * perSecond {
		r := dueRecord(fmt.Sprint("key-", i), time.Duration(i/perSecond)*time.Second)
		r.Stripe = i % 2
		recs = append(recs, r)
	}
	e.createAll(e.store, recs...)
	for _, seconds := range [][2]int{{0, 10}, {1, 9}, {3, 4}, {5, 5}, {7, 2}} {
		from, to := after(time.Duration(seconds[0])*time.Second), after(time.Duration(seconds[1])*time.Second)
		got, err := counter.CountDue(e.ctx, core.DueQuery{Queue: "q", Stripes: []int{0, 1}, From: from, To: to})
		if err != nil {
			return fmt.Errorf("count: %w", err)
		}
		if want := max(0, seconds[1]-seconds[0]) * perSecond; got != want {
			return fmt.Errorf("seconds %d to %d have %d records, but the count is %d", seconds[0], seconds[1], want, got)
		}
	}
	return nil
}

// duePages paginates through many records with equal due times, using several page sizes.
func duePages(e *env) error {
	var recs []core.Record
	for i := range 40 {
		r := dueRecord(fmt.Sprintf("key-%02d", i), time.Duration(i/17)*time.Second)
		r.Stripe = i % 3
		recs = append(recs, r)
	}
	want := e.createAll(e.store, recs...)
	for _, limit := range []int{1, 2, 3, 7, 17, 39, 40, 41} {
		q := wholeQueue(0, 1, 2)
		q.Limit = limit
		got := e.dueAll(q)
		if err := compareRecords(got, withoutSpecs(want...)); err != nil {
			return fmt.Errorf("in pages of %d: %w", limit, err)
		}
	}
	return nil
}

// dueAll reads all pages of due records.
func (e *env) dueAll(q core.DueQuery) []core.Record {
	read := func() ([]core.Record, error) { return e.store.Due(e.ctx, q) }
	return e.allPages("due", q.Limit, recordSize, read, func(last core.Record) { q.From, q.AfterKey = last.Due, last.Key })
}

// pageLimits checks that invalid page limits are rejected and valid limits are accepted.
func pageLimits(e *env) error {
	e.createAll(e.store, dueRecord("a", 0), dueRecord("b", 0))
	ask := func(limit int) map[string]error {
		q := wholeQueue(7)
		q.Limit = limit
		_, due := e.store.Due(e.ctx, q)
		_, list := e.store.List(e.ctx, core.ListQuery{Limit: limit})
		_, log := e.store.Log(e.ctx, core.LogQuery{Limit: limit})
		return map[string]error{"due": due, "list": list, "log": log}
	}
	for _, limit := range []int{0, -1, core.MaxPage + 1} {
		for method, err := range ask(limit) {
			if !errors.Is(err, core.ErrInvalid) {
				return fmt.Errorf("%s with a limit of %d: got %v, want %w", method, limit, err, core.ErrInvalid)
			}
		}
	}
	for _, limit := range []int{1, core.MaxPage} {
		for method, err := range ask(limit) {
			if err != nil {
				return fmt.Errorf("%s with a limit of %d: %w", method, limit, err)
			}
		}
	}
	return nil
}

// microseconds stores times with nanosecond precision, in other zones and in other centuries, and
// checks that they are truncated and converted to UTC.
func microseconds(e *env) error {
	zone := time.FixedZone("east", 3*3600)
	times := []time.Time{
		baseTime.Add(999),
		baseTime.Add(1500),
		baseTime.In(zone).Add(1999),
		time.Date(1969, time.December, 31, 23, 59, 59, 999_999_999, time.UTC),
		time.Date(1970, time.January, 1, 0, 0, 0, 0, time.UTC),
		time.Date(2262, time.April, 12, 0, 0, 0, 1999, time.UTC), // overflows 64-bit Unix nanoseconds
	}
	for i, due := range times {
		r := dueRecord(fmt.Sprint("key-", i), 0)
		r.Due, r.Stripe = due, i
		op := create(r)
		op.History = []core.Entry{{Time: due, Data: []byte("x")}}
		stored := e.mustApply(e.store, op)
		exact := core.DueQuery{Queue: "q", Stripes: []int{i}, From: truncateMicros(due), To: truncateMicros(due).Add(time.Microsecond), Limit: 9}
		finer := exact
		finer.From, finer.To = due, due.Add(time.Microsecond)
		want := []core.Record{stored}
		err := cmp.Or(
			e.wantRecords(e.store, stored),
			e.wantDueOf(e.store, exact, want),
			e.wantDueOf(e.store, finer, want),
			e.wantLog(e.store, core.LogQuery{Key: r.Key}, []core.Entry{{Key: r.Key, Time: truncateMicros(due), Data: []byte("x")}}),
		)
		if err != nil {
			return fmt.Errorf("due at %v: %w", due, err)
		}
	}
	return nil
}
