package table

import (
	"bytes"
	"slices"
)

// A partition is the due index of one queue and stripe. It is a 4-ary min-heap ordered by due time.
// Each record stores its heap position, so changing a due time needs no search. Queries sort their
// own results.
//
// A query must visit every record whose order the heap leaves open. A large heap therefore orders
// records with the same due time by key. A small heap does not, because comparing keys slows down
// every write.
type partition struct {
	partKey

	number  int32
	members int // number of records, due or not; the partition is freed at 0
	records *records
	keyed   bool    // records with the same due time are ordered by key
	dues    []int64 // the heap; due times are stored only here
	ids     []id    // ids[i] is the record that is due at dues[i]
}

const arity = 4

// keyedSize is the number of due records at which a heap starts to order them by key.
const keyedSize = 2048

// before reports whether record i, which is due at a, comes before record j, which is due at b.
func (p *partition) before(a int64, i id, b int64, j id) bool {
	if a != b || !p.keyed {
		return a < b
	}
	return bytes.Compare(p.records.key(i), p.records.key(j)) < 0
}

// adaptOrder turns the ordering by key on or off, depending on the size of the heap.
func (p *partition) adaptOrder() {
	switch n := len(p.dues); {
	case n < keyedSize/8:
		p.keyed = false
	case n >= keyedSize && !p.keyed:
		p.keyed = true
		for at := n / arity; at >= 0; at-- {
			p.down(at, p.dues[at], p.ids[at])
		}
	}
}

// due returns the due time of a record in this part.
func (p *partition) due(r *record) int64 {
	if r.pos < 0 {
		return never
	}
	return p.dues[r.pos]
}

// set changes a record's due time. It inserts the record into the heap or removes it as needed.
func (p *partition) set(i id, r *record, due int64) {
	switch {
	case due == never && r.pos >= 0:
		p.remove(r)
	case due == never:
	case r.pos < 0:
		p.dues, p.ids = append(p.dues, due), append(p.ids, i)
		p.up(len(p.dues)-1, due, i)
	default:
		p.fix(int(r.pos), due, i)
	}
	p.adaptOrder()
}

// remove removes a record from the heap.
func (p *partition) remove(r *record) {
	at, last := int(r.pos), len(p.dues)-1
	due, moved := p.dues[last], p.ids[last]
	p.dues, p.ids = p.dues[:last], p.ids[:last]
	r.pos = -1
	if at < last {
		p.fix(at, due, moved)
	}
	if cap(p.dues) > 64 && len(p.dues) < cap(p.dues)/4 {
		p.dues, p.ids = slices.Clone(p.dues), slices.Clone(p.ids)
	}
}

// fix stores a record at heap index at and sifts it up or down as needed.
func (p *partition) fix(at int, due int64, i id) {
	if parent := (at - 1) / arity; at > 0 && p.before(due, i, p.dues[parent], p.ids[parent]) {
		p.up(at, due, i)
		return
	}
	p.down(at, due, i)
}

// up sifts a record up from heap index at.
func (p *partition) up(at int, due int64, i id) {
	for at > 0 {
		parent := (at - 1) / arity
		if !p.before(due, i, p.dues[parent], p.ids[parent]) {
			break
		}
		p.put(at, p.dues[parent], p.ids[parent])
		at = parent
	}
	p.put(at, due, i)
}

// down sifts a record down from heap index at.
func (p *partition) down(at int, due int64, i id) {
	for {
		first := at*arity + 1
		if first >= len(p.dues) {
			break
		}
		least := first
		for c := first + 1; c < min(first+arity, len(p.dues)); c++ {
			if p.before(p.dues[c], p.ids[c], p.dues[least], p.ids[least]) {
				least = c
			}
		}
		if !p.before(p.dues[least], p.ids[least], due, i) {
			break
		}
		p.put(at, p.dues[least], p.ids[least])
		at = least
	}
	p.put(at, due, i)
}

// put stores a record at heap index at.
func (p *partition) put(at int, due int64, i id) {
	p.dues[at], p.ids[at] = due, i
	p.records.at(i).pos = int32(at) //nolint:gosec // a heap of 2^31 records does not fit in memory
}
