package table

import "github.com/belfry-io/belfry/core"

// Approximate memory, in bytes, that is needed in addition to the stored values.
const (
	recordOverhead = 80 // the record and its entries in the three indexes
	entryOverhead  = 80 // a history entry and its share of the ring
)

// Size estimates the memory that the records and their histories occupy, in bytes. It omits the
// incident log, which has a fixed length and which no deletion can shrink. The result depends on
// the table's past, so it can differ between replicas and must not affect how they apply a batch.
func (t *Table) Size() int64 {
	return t.records.values.bytes + int64(t.Len())*recordOverhead + t.ringBytes
}

func (l historyEntry) size() int64 { return int64(len(l.data)) + entryOverhead }

func (r ring) size() (n int64) {
	for _, l := range r {
		n += l.size()
	}
	return n
}

// SpecLen returns the length of a record's spec, or 0 if the record does not exist.
func (t *Table) SpecLen(key string) int {
	i := t.find(key)
	if i == none {
		return 0
	}
	_, spec := cut(t.records.values.get(t.records.at(i).head))
	return len(spec)
}

// A full store still accepts a history entry of SmallEntry bytes, and lets an existing spec grow by
// SmallSpec bytes.
const (
	SmallEntry = 8 << 10
	SmallSpec  = 2 << 10
)

// Grows reports whether op adds so much data that a full store refuses it. That is never true for
// claims, outcomes with little output, sessions, locks, group slots and deletions. storedSpec is the
// length of the record's current spec, or 0 if it is unknown.
func Grows(op *core.Op, storedSpec int) bool {
	for i := range op.History {
		if len(op.History[i].Data) > SmallEntry && !op.Delete {
			return true
		}
	}
	return GrowsSpec(op, storedSpec)
}

// GrowsSpec is like [Grows], but ignores the history.
func GrowsSpec(op *core.Op, storedSpec int) bool {
	if op.Delete || len(op.New.Spec) == 0 {
		return false
	}
	return op.Old.Version == 0 || len(op.New.Spec) > storedSpec+SmallSpec
}
