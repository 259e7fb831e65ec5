// Package table implements a store's contents as an in-memory data structure: versioned records,
// their due index, their history and the incident log. It holds the data of backend/memory and is
// the state machine that backend/raft replicates.
//
// A table has no clock, goroutines or locks. The caller passes in the time and must not read
// concurrently with a write. Tables are deterministic: the same batches at the same times produce
// the same results and byte-identical snapshots.
//
// A table is designed to hold many records and to be snapshotted while it changes:
//
//   - A record is 32 bytes plus two values, which are stored together in blocks (see [values]).
//   - Records refer to each other by id, so the garbage collector has few pointers to scan.
//   - The records, the key index ([index]) and the sorted key list ([order]) grow incrementally and
//     are never copied in full.
//   - Snapshots are copy-on-write and are read a piece at a time (see [Image]).
package table

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A Table holds records. Create one with [New]; the zero value is not usable. Read-only methods may
// run concurrently.
type Table struct {
	records    *records
	index      index      // lookup by key
	order      order      // records sorted by key
	partitions partitions // due index
	rings      map[id]ring
	ringBytes  int64 // total size of the rings
	incidents  incidents
	images     []*Image // images being written
	version    uint64   // highest version ever assigned
	now        int64    // latest time passed to Apply, in microseconds
	batch      batch
}

// New returns an empty table.
func New() *Table {
	rs := new(records)
	return &Table{
		records:    rs,
		index:      newIndex(rs),
		order:      order{records: rs},
		partitions: partitions{records: rs, byKey: make(map[partKey]*partition)},
		rings:      make(map[id]ring),
	}
}

// Len returns the number of records.
func (t *Table) Len() int { return t.records.n }

// Now returns the latest time passed to Apply, in UTC. For a new table, it returns the Unix epoch.
func (t *Table) Now() time.Time { return Time(t.now) }

// Version returns the highest version ever assigned to a record.
func (t *Table) Version() uint64 { return t.version }

// Raise ensures that all future versions are greater than version. Use it when this table replaces
// another table.
func (t *Table) Raise(version uint64) { t.version = max(t.version, version) }

// String returns a human-readable summary of the table's size.
func (t *Table) String() string {
	return fmt.Sprintf("%d records, %d incidents, version %d", t.Len(), len(t.incidents.readable()), t.version)
}

// find returns the record with the given key, or none if there is no such record.
func (t *Table) find(key string) id { return t.index.find(key, t.index.hash(key)) }

// export returns record i as a [core.Record] that shares no mutable memory with the table. The
// caller passes the record's key to avoid a copy, or "" if the key is not known.
func (t *Table) export(i id, key string, spec bool) core.Record { //nolint:revive // spec is the query's Spec option
	r := t.records.at(i)
	p := t.partitions.of(r)
	rec := core.Record{
		Key:     key,
		Version: r.version,
		Queue:   p.queue,
		Stripe:  int(p.stripe),
		Due:     dueTime(p.due(r)),
		State:   append([]byte{}, t.records.values.get(r.state)...),
	}
	if key != "" && !spec {
		return rec
	}
	k, s := cut(t.records.values.get(r.head))
	if key == "" {
		rec.Key = string(k)
	}
	if spec && len(s) > 0 {
		rec.Spec = append([]byte{}, s...)
	}
	return rec
}
