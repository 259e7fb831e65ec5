package backendtest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

func sizeCases() []Case {
	return []Case{
		{"sizes", []string{
			"the user's definition; at most 1 MiB",
			"the engine's state; at most 64 KiB",
		}, sizes},
	}
}

func pageCases() []Case {
	return []Case{
		{"large pages", []string{
			"A page of results holds at most q.Limit items, and its total size is capped at about 4 MiB",
			"Only an empty page marks the end of the results; a partly filled page does not",
		}, largePages},
	}
}

// wantInvalid checks that err is ErrInvalid.
func wantInvalid(err error) error {
	if !errors.Is(err, core.ErrInvalid) {
		return fmt.Errorf("got %v, want %w", err, core.ErrInvalid)
	}
	return nil
}

// sizes checks that a Spec and a State of the maximum size are accepted, and that one more byte is
// rejected.
func sizes(e *env) error {
	r := record("a")
	r.Spec = bytes.Repeat([]byte("s"), core.MaxSpec)
	r.State = bytes.Repeat([]byte("t"), core.MaxState)
	stored := e.mustApply(e.store, create(r))
	if err := e.wantRecords(e.store, stored); err != nil {
		return err
	}
	for field, change := range map[string]func(*core.Record){
		"Spec":  func(r *core.Record) { r.Spec = make([]byte, core.MaxSpec+1) },
		"State": func(r *core.Record) { r.State = make([]byte, core.MaxState+1) },
	} {
		large := record("a")
		change(&large)
		results := e.apply(e.store, update(stored, large), create(record("beside "+field))).Results
		if err := cmp.Or(wantInvalid(results[0].Err), results[1].Err); err != nil {
			return fmt.Errorf("a %s that is too large: %w", field, err)
		}
	}
	return e.wantRecords(e.store, stored)
}

// largePages reads more than 4 MiB through each of List, Due and Log.
func largePages(e *env) error {
	var want []core.Record
	for i := range 7 {
		r := record(fmt.Sprint("spec-", i))
		r.Spec = bytes.Repeat([]byte{byte(i)}, core.MaxSpec)
		want = append(want, e.mustApply(e.store, create(r)))
	}
	got := e.listAll(e.store, core.ListQuery{Limit: 100, Spec: true})
	if err := compareRecords(got, want); err != nil {
		return fmt.Errorf("large Specs: %w", err)
	}
	return cmp.Or(e.largeStates(), e.largeHistory())
}

// largeStates reads 7 MiB of State through Due.
func (e *env) largeStates() error {
	var want []core.Record
	for i := range 112 {
		r := dueRecord(fmt.Sprintf("state-%03d", i), time.Duration(i)*time.Second)
		r.State = bytes.Repeat([]byte{byte(i)}, core.MaxState)
		want = append(want, e.mustApply(e.store, create(r)))
	}
	q := wholeQueue(7)
	got := e.dueAll(q)
	if err := compareRecords(got, withoutSpecs(want...)); err != nil {
		return fmt.Errorf("large States: %w", err)
	}
	return nil
}

// largeHistory reads 6 MiB from a record's history and from the incident log.
func (e *env) largeHistory() error {
	r := e.mustApply(e.store, create(record("log")))
	var want []core.Entry
	for i := 0; i < core.MaxSlots-8; i += 8 {
		op := update(r, r)
		for slot := i; slot < i+8; slot++ {
			en := incidentOf("log", slot, time.Duration(slot)*time.Second)
			en.Data = bytes.Repeat([]byte{byte(slot)}, core.MaxEntry)
			op.History = append(op.History, en)
			want = append([]core.Entry{en}, want...)
		}
		r = e.mustApply(e.store, op)
	}
	for _, key := range []string{"log", ""} {
		got := e.logAll(core.LogQuery{Key: key, Limit: 1000})
		if err := compareEntries(got, want); err != nil {
			return fmt.Errorf("large history of %q: %w", key, err)
		}
	}
	return nil
}
