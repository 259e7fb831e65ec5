package backendtest

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

func incidentCases() []Case {
	return []Case{
		{"incidents", []string{
			"If Incident is true, the store also adds the entry to the incident log, a single log for all records",
			"The newest 10,000 incidents remain readable, even if their records are deleted",
			"key of the record; empty selects the incident log",
		}, incidents},
		{"simultaneous incidents", []string{
			"If Incident is true, the store also adds the entry to the incident log, a single log for all records",
		}, simultaneousIncidents},
		{"incident pages", []string{
			"also return entries exactly at Before whose Key is smaller than this",
		}, incidentPages},
		{"ten thousand incidents", []string{
			"If Incident is true, the store also adds the entry to the incident log, a single log for all records",
			"The newest 10,000 incidents remain readable, even if their records are deleted",
		}, manyIncidents},
		{"rewritten incidents", []string{
			"RewriteIncidents replaces the Data of the incidents that have the Key, Time and Slot of one of the entries, and changes nothing else",
		}, rewrittenIncidents},
	}
}

// incidentOf returns a history entry with Incident set.
func incidentOf(key string, slot int, d time.Duration) core.Entry {
	en := entry(key, slot, d)
	en.Incident = true
	return en
}

// incidents checks that incidents remain readable after their history slots are overwritten and
// their record is deleted.
func incidents(e *env) error {
	var recs []core.Record
	for i, key := range []string{"a", "b"} {
		r := record(key)
		r.Stripe = i
		op := create(r)
		op.History = []core.Entry{
			incidentOf(key, 0, time.Duration(i)*time.Second),
			entry(key, 1, 10*time.Second),
		}
		stored := e.mustApply(e.store, op)
		recs = append(recs, stored)
	}
	op := update(recs[0], recs[0])
	whole := entry("a", 0, 5*time.Second)
	whole.Data = []byte("full version in the record's own history")
	op.History = []core.Entry{incidentOf("a", 0, 5*time.Second), whole} // the second entry overwrites the first
	e.mustApply(e.store, op)
	want := []core.Entry{
		incidentOf("a", 0, 5*time.Second), incidentOf("b", 0, time.Second), incidentOf("a", 0, 0),
	}
	if err := e.wantLog(e.store, core.LogQuery{}, want); err != nil {
		return err
	}
	err := e.wantLog(e.store, core.LogQuery{Key: "a"}, []core.Entry{entry("a", 1, 10*time.Second), whole})
	if err != nil {
		return err
	}
	e.mustApply(e.store, remove(recs[1]))
	if err := e.wantLog(e.store, core.LogQuery{}, want); err != nil {
		return fmt.Errorf("after a deletion: %w", err)
	}
	return nil
}

// simultaneousIncidents checks that the log keeps all incidents of one operation, even if they have
// the same slot and time. That happens when a takeover ends more runs than the job's history keeps.
func simultaneousIncidents(e *env) error {
	op := create(record("a"))
	for _, data := range []string{"first", "second", "third"} {
		op.History = append(op.History, core.Entry{Key: "a", Time: after(time.Second), Data: []byte(data), Incident: true})
	}
	e.mustApply(e.store, op)
	got := e.logAll(core.LogQuery{Limit: 100})
	slices.SortFunc(got, func(a, b core.Entry) int { return bytes.Compare(a.Data, b.Data) })
	return compareEntries(got, op.History)
}

// incidentPages paginates through the incidents of many records, many of which have equal times.
func incidentPages(e *env) error {
	var (
		ops  []core.Op
		want []core.Entry
	)
	for i := range 30 {
		r := record(fmt.Sprintf("key-%02d", i))
		r.Stripe = i % 4
		op := create(r)
		op.History = []core.Entry{incidentOf(r.Key, i, time.Duration(i/13)*time.Second)}
		ops = append(ops, op)
		want = append(want, op.History[0])
	}
	slices.Reverse(want)
	e.mustApplyAll(e.store, ops)
	for _, limit := range []int{1, 2, 7, 13, 29, 30, 31} {
		got := e.logAll(core.LogQuery{Limit: limit})
		if err := compareEntries(got, want); err != nil {
			return fmt.Errorf("in pages of %d: %w", limit, err)
		}
	}
	q := core.LogQuery{Before: after(time.Second)}
	return e.wantLog(e.store, q, want[17:])
}

// manyIncidents writes more than 10,000 incidents and checks that the newest 10,000 are kept.
func manyIncidents(e *env) error {
	const (
		stay    = 10000
		written = stay + 5*core.MaxEntries
	)
	var (
		ops []core.Op
		all []core.Entry
	)
	for i := 0; i < written; i += core.MaxEntries {
		r := record(fmt.Sprintf("key-%03d", i/core.MaxEntries))
		r.Stripe = i / core.MaxEntries % 64
		op := create(r)
		for slot := range core.MaxEntries {
			en := incidentOf(r.Key, slot, time.Duration(i+slot)*time.Millisecond)
			op.History = append(op.History, en)
			all = append(all, en)
		}
		ops = append(ops, op)
	}
	for batch := range slices.Chunk(ops, 20) { // some servers limit the request size
		e.mustApplyAll(e.store, batch)
	}
	got := e.logAll(core.LogQuery{Limit: 1000})
	if len(got) < stay {
		return fmt.Errorf("log: got %d incidents, want at least the newest %d", len(got), stay)
	}
	slices.Reverse(all)
	return compareEntries(got[:stay], all[:stay])
}

// rewrittenIncidents rewrites a full batch, in which some entries match no incident. A store need not
// implement [core.IncidentRewriter].
func rewrittenIncidents(e *env) error {
	rewriter, ok := optionalOf[core.IncidentRewriter](e, e.store)
	if !ok {
		return nil
	}
	var ops []core.Op
	var rewrites, want []core.Entry
	for i := range 64 {
		key := fmt.Sprintf("k%02d", i)
		stored := incidentOf(key, 1, time.Duration(i/8)*time.Second)
		op := create(record(key))
		op.History = []core.Entry{stored}
		ops = append(ops, op)

		rewrite := stored
		rewrite.Data = []byte("erased " + key)
		switch i {
		case 1:
			rewrite.Slot++
		case 2:
			rewrite.Time = rewrite.Time.Add(time.Microsecond)
		case 3:
			rewrite.Key = "k"
		default:
			stored = rewrite
		}
		rewrites = append(rewrites, rewrite)
		want = append(want, stored)
	}
	e.mustApplyAll(e.store, ops)

	slices.Reverse(want)
	for range 2 {
		if err := rewriter.RewriteIncidents(e.ctx, rewrites); err != nil {
			return err
		}
		if err := e.wantLog(e.store, core.LogQuery{}, want); err != nil {
			return err
		}
	}
	return e.wantLog(e.store, core.LogQuery{Key: "k00"}, ops[0].History)
}
