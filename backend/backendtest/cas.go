package backendtest

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

func casCases() []Case {
	return []Case{
		{"compare and set", []string{
			"An Op is a conditional write (compare-and-set) of one record",
			"Old.Version must equal the stored version, which is 0 for a record that does not exist",
			"If the versions differ, the Op is rejected with ErrConflict",
			"0 if the record does not exist",
		}, compareAndSet},
		{"new values", []string{
			"New holds the record's new Queue, Due, State and Spec",
			"An empty New.Spec leaves the stored Spec unchanged",
			"A Record is the value that a store holds under a key",
		}, newValues},
		{"result version", []string{
			"A Result is the result of one Op",
			"the record's new version if Err is nil; 0 after a deletion",
		}, resultVersion},
		{"conflict has the current record", []string{
			"Current holds the stored record if Err is ErrConflict, so that the caller does not have to read it again",
			"Current.Spec is set only if the Op carried a Spec",
		}, conflictCurrent},
		{"versions never repeat", []string{
			"Every write gives its key a version greater than any version that the key has ever had, even across deletion, re-creation, restart and failover",
		}, versionsNeverRepeat},
		{"delete", []string{
			"If Delete is true, the store does not write New; it removes the record, its index entry and its history",
			"The record's entries in the incident log are kept",
		}, deleteRemoves},
		{"another server", []string{
			"The optional Server field identifies the server from which the caller read the record (see [Applied.Server])",
			"If the field is set, any other server must reject the Op with ErrMoved",
			"A store that never loses writes in a failover may ignore Server",
		}, anotherServer},
	}
}

// compareAndSet tries each kind of operation with the correct version and with wrong versions.
func compareAndSet(e *env) error {
	want := record("a")
	v1 := e.mustApply(e.store, create(want))
	other := record("a")
	other.State, other.Spec = []byte("other"), []byte("other")
	for _, version := range []uint64{0, v1.Version - 1, v1.Version + 1, 1 << 62} {
		old := v1
		old.Version = version
		e.mustRefuse(e.store, update(old, other), core.ErrConflict)
		e.mustRefuse(e.store, remove(old), core.ErrConflict)
	}
	absent := record("b")
	absent.Version = v1.Version
	e.mustRefuse(e.store, update(absent, absent), core.ErrConflict)
	e.mustRefuse(e.store, remove(absent), core.ErrConflict)
	if err := e.wantRecords(e.store, v1, core.Record{Key: "b"}); err != nil {
		return fmt.Errorf("after rejected operations: %w", err)
	}
	v2 := e.mustApply(e.store, update(v1, other))
	e.mustRefuse(e.store, update(v1, want), core.ErrConflict)
	return e.wantRecords(e.store, v2)
}

// newValues updates each field of a record separately and reads it back.
func newValues(e *env) error {
	r := e.mustApply(e.store, create(dueRecord("a", time.Second)))
	changes := []func(*core.Record){
		func(r *core.Record) { r.State = []byte("next") },
		func(r *core.Record) { r.Due = after(time.Hour) },
		func(r *core.Record) { r.Queue = "another" },
		func(r *core.Record) { r.Spec = []byte("next") },
		func(r *core.Record) { r.Spec = nil; r.State = []byte("spec stays") },
		func(r *core.Record) { r.Spec = []byte{}; r.Due = time.Time{} },
		func(r *core.Record) { r.State = nil },
		func(r *core.Record) { r.Queue = "" },
	}
	for i, change := range changes {
		next := r
		change(&next)
		r = e.mustApply(e.store, update(r, next))
		if err := e.wantRecords(e.store, r); err != nil {
			return fmt.Errorf("change %d: %w", i, err)
		}
	}
	return nil
}

// resultVersion checks that Apply and Get report the same version.
func resultVersion(e *env) error {
	res := e.applyOne(e.store, create(record("a")))
	got := e.get(e.store, "a")
	if res.Err != nil || res.Version == 0 || res.Version != got.Version {
		return fmt.Errorf("create returned version %d (%v), but the stored version is %d", res.Version, res.Err, got.Version)
	}
	res = e.applyOne(e.store, remove(got))
	if res.Err != nil || res.Version != 0 {
		return fmt.Errorf("delete returned version %d (%v), want 0", res.Version, res.Err)
	}
	return nil
}

// conflictCurrent checks the record that is returned with a conflict.
func conflictCurrent(e *env) error {
	r := e.mustApply(e.store, create(dueRecord("a", time.Minute)))
	old := r
	old.Version++
	withSpec, withoutSpec := update(old, record("a")), update(old, record("a"))
	withoutSpec.New.Spec = nil
	for _, op := range []core.Op{withSpec, withoutSpec} {
		want := r
		if len(op.New.Spec) == 0 {
			want.Spec = nil
		}
		res := e.mustRefuse(e.store, op, core.ErrConflict)
		if err := compareRecord(res.Current, want); err != nil {
			return fmt.Errorf("current: %w", err)
		}
	}
	res := e.mustRefuse(e.store, update(core.Record{Key: "b", Version: 1}, record("b")), core.ErrConflict)
	if res.Current.Version != 0 {
		return fmt.Errorf("Result.Current for a missing record has version %d, want 0", res.Current.Version)
	}
	return nil
}

// versionsNeverRepeat repeatedly creates, updates and deletes a key, each time on a new connection,
// and checks that its version always increases.
func versionsNeverRepeat(e *env) error {
	var last uint64
	s := e.store
	for generation := range 4 {
		r := record("a")
		for change := range 5 {
			next := e.mustApply(s, update(r, r))
			if next.Version <= last {
				return fmt.Errorf("generation %d, change %d: version %d is not greater than %d", generation, change, next.Version, last)
			}
			r, last = next, next.Version
		}
		e.mustApply(s, remove(r))
		e.mustRefuse(s, update(r, r), core.ErrConflict)
		e.disconnect(s)
		s = e.connect()
	}
	return nil
}

// deleteRemoves checks that a deletion removes the index entry and the history but keeps the
// incidents.
func deleteRemoves(e *env) error {
	op := create(dueRecord("a", time.Second))
	op.History = []core.Entry{
		{Slot: 0, Time: after(0), Data: []byte("plain")},
		{Slot: 1, Time: after(time.Second), Data: []byte("incident"), Incident: true},
	}
	r := e.mustApply(e.store, op)
	e.mustApply(e.store, remove(r))
	checks := func(when string) error {
		err := cmp.Or(
			e.wantDue(e.store, 7, nil),
			e.wantLog(e.store, core.LogQuery{Key: "a"}, nil),
			e.wantLog(e.store, core.LogQuery{}, []core.Entry{{Key: "a", Slot: 1, Time: after(time.Second), Data: []byte("incident")}}),
		)
		if err != nil {
			return fmt.Errorf("%s: %w", when, err)
		}
		return nil
	}
	if err := cmp.Or(checks("after the deletion"), e.wantRecords(e.store, core.Record{Key: "a"})); err != nil {
		return err
	}
	next := record("a")
	next.Spec = nil
	r = e.mustApply(e.store, create(next))
	return cmp.Or(checks("after the re-creation"), e.wantRecords(e.store, r))
}

// anotherServer sends an operation whose Server field names a different server.
func anotherServer(e *env) error {
	a := e.apply(e.store)
	op := create(record("a"))
	op.Server = a.Server
	r := e.mustApply(e.store, op)
	next := r
	next.State = []byte("next")
	op = update(r, next)
	op.Server = a.Server + "x"
	results := e.apply(e.store, op, create(record("b"))).Results
	if results[1].Err != nil {
		return fmt.Errorf("with another server's name in one of two operations: %v", results)
	}
	if errors.Is(results[0].Err, core.ErrMoved) {
		return e.wantRecords(e.store, r)
	}
	if results[0].Err != nil {
		return fmt.Errorf("with another server's name: %w", results[0].Err)
	}
	return e.wantRecords(e.store, applied(op, results[0]))
}
