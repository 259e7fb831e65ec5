package table

import (
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A batch is the scratch space in which Apply looks up its keys. It is reused between calls.
type batch struct {
	lookups []lookup // one per operation
	seen    set      // records found so far, to detect duplicate keys
}

// A lookup holds a key's hash and the key's record, if it exists.
type lookup struct {
	hash   uint32
	record id
	due    int64 // the record's due time before the batch
}

// Apply applies a batch at time now, as specified by [core.Store]. The caller must check Op.Server.
// The only possible error is [core.ErrInvalid], in which case nothing was changed. If now is
// earlier than a previous call's time, the later time is used.
//
// Each new version is max(highest version + 1, now in microseconds). Versions are therefore not
// reused after a record is deleted and recreated, or after an old copy of the table is restored.
func (t *Table) Apply(ops []core.Op, now time.Time) ([]core.Result, error) {
	if err := checkLength(ops); err != nil {
		return nil, err
	}
	if err := t.lookupKeys(ops); err != nil {
		return nil, err
	}
	t.dropDoneImages()
	t.now = max(t.now, Micros(now))
	results := make([]core.Result, len(ops))
	for i := range ops { // keys are distinct, so the lookups stay valid
		results[i] = t.apply(&ops[i], t.batch.lookups[i])
	}
	return results, nil
}

// lookupKeys finds the record of each operation and rejects a batch that contains a duplicate key.
//
// It runs each lookup stage for all keys before it starts the next stage. Most stages wait on a
// cache miss, and a tight loop lets the CPU overlap those misses.
func (t *Table) lookupKeys(ops []core.Op) error {
	b, x := &t.batch, &t.index
	b.lookups = b.lookups[:0]
	for i := range ops {
		hash := x.hash(ops[i].Old.Key)
		b.lookups = append(b.lookups, lookup{hash, x.first(hash), never})
	}
	for i := range b.lookups {
		n := &b.lookups[i]
		n.record = x.findHash(n.record, n.hash)
	}
	for i := range b.lookups {
		n := &b.lookups[i]
		n.record = x.findKey(n.record, ops[i].Old.Key, n.hash)
	}
	for i := range b.lookups {
		if n := &b.lookups[i]; n.record != none {
			r := t.records.at(n.record)
			n.due = t.partitions.of(r).due(r)
		}
	}
	return t.checkDuplicates(ops)
}

// checkDuplicates rejects a batch that contains a duplicate key. It allocates a map only for keys
// that have no record.
func (t *Table) checkDuplicates(ops []core.Op) error {
	b := &t.batch
	var duplicate error
	var absent map[string]struct{}
	for i := range ops {
		key, found := ops[i].Old.Key, b.lookups[i].record
		if found != none {
			if b.seen.has(found) {
				duplicate = errDuplicateKey(key)
			}
			b.seen.add(found)
			continue
		}
		if _, again := absent[key]; again {
			duplicate = errDuplicateKey(key)
		}
		if absent == nil {
			absent = make(map[string]struct{}, len(ops)-i)
		}
		absent[key] = struct{}{}
	}
	for i := range b.lookups {
		b.seen.remove(b.lookups[i].record)
	}
	return duplicate
}

// apply applies one operation to the record found by lookupKeys.
func (t *Table) apply(op *core.Op, on lookup) core.Result {
	if err := CheckOp(op); err != nil {
		return core.Result{Err: err}
	}
	i := on.record
	if t.versionOf(i) != op.Old.Version {
		return core.Result{Err: core.ErrConflict, Current: t.current(i, op)}
	}
	if op.Delete {
		t.remove(i, op.Old.Key)
		t.log(none, op)
		return core.Result{}
	}
	if i == none {
		i = t.create(op.Old.Key, on.hash, partKey{op.New.Queue, uint16(op.Old.Stripe)})
	} else {
		t.preserve(i)
	}
	version := t.update(i, op, on.due)
	t.log(i, op)
	return core.Result{Version: version}
}

// versionOf returns a record's version, or 0 if the record does not exist.
func (t *Table) versionOf(i id) uint64 {
	if i == none {
		return 0
	}
	return t.records.at(i).version
}

// current returns the record to include in the result of a conflicting operation.
func (t *Table) current(i id, op *core.Op) core.Record {
	if i == none {
		return core.Record{Key: op.Old.Key}
	}
	return t.export(i, op.Old.Key, len(op.New.Spec) > 0)
}

// create adds a record that has a key but no contents yet.
func (t *Table) create(key string, hash uint32, k partKey) id {
	i := t.records.alloc()
	r := t.records.at(i)
	t.records.setHead(r, key, nil)
	t.partitions.join(r, k)
	t.index.add(i, hash)
	t.order.insert(i, key)
	return i
}

// update writes op.New to a record and returns the record's new version.
func (t *Table) update(i id, op *core.Op, oldDue int64) uint64 {
	r := t.records.at(i)
	p := t.partitions.of(r)
	if p.queue != op.New.Queue {
		k := partKey{op.New.Queue, p.stripe}
		t.partitions.leave(i, r)
		p, oldDue = t.partitions.join(r, k), never
	}
	if due := dueMicros(op.New.Due); due != oldDue {
		p.set(i, r, due)
	}
	t.records.setState(r, op.New.State)
	if len(op.New.Spec) > 0 {
		t.records.setHead(r, op.Old.Key, op.New.Spec)
	}
	t.version = max(t.version+1, uint64(max(t.now, 0)))
	r.version = t.version
	return r.version
}

// remove deletes a record, its index entries and its history.
func (t *Table) remove(i id, key string) {
	if i == none {
		return
	}
	t.preserve(i)
	t.partitions.leave(i, t.records.at(i))
	t.order.remove(key)
	t.index.remove(i)
	t.ringBytes -= t.rings[i].size()
	delete(t.rings, i)
	t.records.drop(i)
}

// log writes the operation's history entries to the record's ring, if the record exists. It also
// adds incidents to the store-wide incident log.
func (t *Table) log(i id, op *core.Op) {
	if len(op.History) == 0 {
		return
	}
	history := t.rings[i]
	for k := range op.History {
		e := &op.History[k]
		l := historyEntry{
			time:     Micros(e.Time),
			data:     string(e.Data),
			slot:     uint8(e.Slot),
			incident: e.Incident,
		}
		if i != none {
			t.ringBytes += history.set(l)
		}
		if e.Incident {
			t.incidents.add(incident{strings.Clone(op.Old.Key), l})
		}
	}
	if i != none {
		t.rings[i] = history
	}
}
