package table

import (
	"slices"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/core"
)

// A row holds everything that a snapshot stores for one record. Unless the row came from stableRow,
// its byte slices alias the table and are valid only until the table next changes.
type row struct {
	key, spec, state []byte
	version          uint64
	queue            string
	stripe           uint16
	due              int64
	history          ring
}

// row returns the row of record i.
func (t *Table) row(i id) row {
	r := t.records.at(i)
	p := t.partitions.of(r)
	key, spec := cut(t.records.values.get(r.head))
	return row{
		key:     key,
		spec:    spec,
		state:   t.records.values.get(r.state),
		version: r.version,
		queue:   p.queue,
		stripe:  p.stripe,
		due:     p.due(r),
		history: t.rings[i],
	}
}

// stableRow returns a row of record i that later changes do not affect.
func (t *Table) stableRow(i id) *row {
	kept, r := t.row(i), t.records.at(i)
	kept.key, kept.spec = cut(t.records.values.stable(r.head))
	kept.state = t.records.values.stable(r.state)
	kept.history = slices.Clone(kept.history)
	return &kept
}

// load adds a record from a snapshot. Its key must be greater than every key loaded so far.
// The record's due index entry is added to pending, which the caller passes to [partition.load].
func (t *Table) load(r *row, pending map[int32][]dueEntry) {
	key := string(r.key)
	i := t.create(key, t.index.hash(key), partKey{r.queue, r.stripe})
	rec := t.records.at(i)
	rec.version = r.version
	t.records.setHead(rec, key, r.spec)
	t.records.setState(rec, r.state)
	if r.due != never {
		pending[rec.part] = append(pending[rec.part], newDueEntry(r.due, i))
	}
	if len(r.history) > 0 {
		t.rings[i] = r.history
		t.ringBytes += r.history.size()
	}
}

// valid reports whether r has a valid key and a version that a table at the given version could
// contain.
func (r *row) valid(version uint64) bool {
	return CheckKey(string(r.key)) == nil && 0 < r.version && r.version <= version
}

// appendRow appends a row to a frame.
func appendRow(b []byte, r *row) []byte {
	b = pack.AppendBytes(b, r.key)
	b = pack.AppendUint(b, r.version)
	b = pack.AppendUint(b, uint64(r.stripe))
	b = pack.AppendString(b, r.queue)
	b = appendDue(b, r.due)
	b = pack.AppendBytes(b, r.state)
	b = pack.AppendBytes(b, r.spec)
	for i := range r.history {
		b = appendEntry(b, &r.history[i])
	}
	return b
}

// row decodes a row. Its byte slices alias the frame.
func (f *frameDecoder) row() row {
	r := row{
		key:     f.bytes(core.MaxKey),
		version: f.Uint(),
		stripe:  uint16(f.Count(MaxStripe)),
		queue:   f.queue(),
		due:     f.due(),
		state:   f.bytes(core.MaxState),
		spec:    f.bytes(core.MaxSpec),
	}
	for len(f.Rest()) > 0 {
		l := f.entry()
		if k := len(r.history); k > 0 && r.history[k-1].slot >= l.slot {
			f.Fail()
		}
		r.history = append(r.history, l)
	}
	return r
}
