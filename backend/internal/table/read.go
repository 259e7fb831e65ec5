package table

import (
	"bytes"
	"math"
	"slices"

	"github.com/belfry-io/belfry/core"
)

// Get returns one record for each key, in the order of q.Keys. A missing record has its Key set and
// Version 0. The only possible error is [core.ErrInvalid].
func (t *Table) Get(q core.GetQuery) ([]core.Record, error) { return t.get(q, math.MaxInt) }

// GetPage is like [Table.Get], but it stops after the record that brings the result to [PageBytes].
func (t *Table) GetPage(q core.GetQuery) ([]core.Record, error) { return t.get(q, PageBytes) }

// get returns records until their total size reaches maxBytes.
func (t *Table) get(q core.GetQuery, maxBytes int) ([]core.Record, error) {
	if err := CheckGet(&q); err != nil {
		return nil, err
	}
	recs, size := make([]core.Record, len(q.Keys)), 0
	for i, key := range q.Keys {
		recs[i] = core.Record{Key: key}
		if found := t.find(key); found != none {
			recs[i] = t.export(found, key, q.Spec)
		}
		if size += len(key) + len(recs[i].State) + len(recs[i].Spec); size >= maxBytes {
			return recs[:i+1], nil
		}
	}
	return recs, nil
}

// Due returns the records that are due in the query's time range, sorted by due time and then key.
// It omits their Spec. The only possible error is [core.ErrInvalid].
func (t *Table) Due(q core.DueQuery) ([]core.Record, error) {
	if err := CheckDue(&q); err != nil {
		return nil, err
	}
	s := dueScan{records: t.records, from: Micros(q.From), to: Micros(q.To), after: []byte(q.AfterKey)}
	for _, stripe := range q.Stripes {
		if p := t.partitions.byKey[partKey{q.Queue, uint16(stripe)}]; p != nil {
			s.add(p)
		}
	}
	var found []id
	for len(found) < q.Limit && len(s.cursors) > 0 {
		found = append(found, s.next())
	}
	p := page{table: t}
	p.records = slices.Grow(p.records, len(found))
	for _, i := range found {
		if !p.add(i) {
			break
		}
	}
	return p.records, nil
}

// CountDue implements [core.DueCounter]. It reads only the two leaves at the ends of the range in
// each partition, and adds up the sizes of the others.
func (t *Table) CountDue(q core.DueQuery) (int, error) {
	if err := checkStripes(&q); err != nil {
		return 0, err
	}
	total := 0
	for _, stripe := range q.Stripes {
		if p := t.partitions.byKey[partKey{q.Queue, uint16(stripe)}]; p != nil {
			total += p.count(Micros(q.From), Micros(q.To))
		}
	}
	return total, nil
}

// List returns records in key order. The only possible error is [core.ErrInvalid].
func (t *Table) List(q core.ListQuery) ([]core.Record, error) {
	if err := CheckLimit(q.Limit); err != nil {
		return nil, err
	}
	p := page{table: t, specs: q.Spec}
	t.order.from(max(q.Prefix, q.After), func(i id) bool {
		key := t.records.key(i)
		if string(key) == q.After {
			return true
		}
		return bytes.HasPrefix(key, []byte(q.Prefix)) && p.add(i) && len(p.records) < q.Limit
	})
	return p.records, nil
}

// A page collects up to about 4 MiB of records.
type page struct {
	table   *Table
	specs   bool // whether to include each record's Spec
	records []core.Record
	bytes   int
}

// add appends a record and reports whether it fit. The first record always fits.
func (p *page) add(i id) bool {
	rec := p.table.export(i, "", p.specs)
	if p.bytes += len(rec.Key) + len(rec.State) + len(rec.Spec); p.bytes > PageBytes && len(p.records) > 0 {
		return false
	}
	p.records = append(p.records, rec)
	return true
}
