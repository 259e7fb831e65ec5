package table

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
)

// A partition is the due index of one queue and stripe. It is a two-level B+ tree with unsorted
// leaves: each leaf holds one range of the order by due time and key.
//
// Sorted leaves would slow down writes, because many jobs share a due time and each key comparison
// is a cache miss. Instead, an insertion appends to a leaf, and queries sort their own results.
// Each record stores its position, so a removal needs no search.
type partition struct {
	partKey

	number  int32
	members int // number of records, due or not; the partition is freed at 0
	records *records
	leaves  []leaf  // indexed by leaf number
	free    []int32 // unused leaf numbers
	sorted  []int32 // leaf numbers in range order
	starts  []int64 // starts[n] is the due time at which leaf sorted[n] starts
}

// A leaf holds the records from its start up to the start of the next leaf. The first leaf also
// holds all earlier records.
type leaf struct {
	startKey []byte // lowest key that the leaf accepts at its start time
	entries  []dueEntry
}

// A leaf is split when it is full, and merged into a neighbor when it shrinks below minLeaf.
const (
	maxLeaf    = 64 // limited by the bits of dueCursor.rest
	minLeaf    = 8
	leafGrowth = 16 // doubling a leaf's capacity would waste a third of the index's memory
)

// A dueEntry is a record's due time and id. The time is stored in two halves to avoid padding.
type dueEntry struct {
	high int32
	low  uint32
	id   id
}

func newDueEntry(due int64, i id) dueEntry {
	return dueEntry{int32(due >> 32), uint32(due), i}
}

func (e dueEntry) due() int64 { return int64(e.high)<<32 | int64(e.low) }

// compareDue orders entries by due time and then key.
func (rs *records) compareDue(a, b dueEntry) int {
	if a.due() != b.due() {
		return cmp.Compare(a.due(), b.due())
	}
	return bytes.Compare(rs.key(a.id), rs.key(b.id))
}

// due returns the due time of a record in this partition.
func (p *partition) due(r *record) int64 {
	if r.pos < 0 {
		return never
	}
	return p.leaves[r.pos/maxLeaf].entries[r.pos%maxLeaf].due()
}

// set changes a record's due time. It inserts the record into the index or removes it as needed.
func (p *partition) set(i id, r *record, due int64) {
	if r.pos >= 0 {
		p.remove(r)
	}
	if due != never {
		p.insert(newDueEntry(due, i))
	}
}

// find returns the index in p.sorted of the leaf whose range contains the due time and key.
func (p *partition) find(due int64, key []byte) int {
	return sort.Search(len(p.starts)-1, func(n int) bool {
		if start := p.starts[n+1]; start != due {
			return start > due
		}
		return string(p.leaves[p.sorted[n+1]].startKey) > string(key)
	})
}

// count returns the number of entries with a due time in [from, to).
func (p *partition) count(from, to int64) int {
	if len(p.sorted) == 0 {
		return 0
	}
	total := 0
	first, last := p.find(from, nil), p.find(to, nil)
	for n := first; n <= last; n++ {
		entries := p.leaves[p.sorted[n]].entries
		if n != first && n != last {
			total += len(entries)
			continue
		}
		for _, e := range entries {
			if e.due() >= from && e.due() < to {
				total++
			}
		}
	}
	return total
}

// insert adds an entry to the leaf whose range contains it.
func (p *partition) insert(e dueEntry) {
	if len(p.sorted) == 0 {
		p.addLeaf(0, never, leaf{})
	}
	n := p.find(e.due(), p.records.key(e.id))
	number := p.sorted[n]
	p.push(number, e)
	if len(p.leaves[number].entries) == maxLeaf {
		p.split(n)
	}
}

// load builds the index of an empty partition, which is faster than inserting each entry. The ids
// of the entries must ascend with their keys, as they do in a table that is being restored.
func (p *partition) load(entries []dueEntry) {
	slices.SortFunc(entries, func(a, b dueEntry) int {
		if a.due() != b.due() {
			return cmp.Compare(a.due(), b.due())
		}
		return cmp.Compare(a.id, b.id)
	})
	for some := range slices.Chunk(entries, maxLeaf-leafGrowth) {
		l := leaf{slices.Clone(p.records.key(some[0].id)), make([]dueEntry, 0, len(some))}
		number := p.addLeaf(len(p.sorted), some[0].due(), l)
		for _, e := range some {
			p.push(number, e)
		}
	}
}

// push appends an entry to a leaf and stores the position in the entry's record.
func (p *partition) push(number int32, e dueEntry) {
	l := &p.leaves[number]
	size := len(l.entries)
	if size == cap(l.entries) && size >= leafGrowth {
		l.entries = append(make([]dueEntry, 0, min(size+leafGrowth, maxLeaf)), l.entries...)
	}
	l.entries = append(l.entries, e)
	p.records.at(e.id).pos = number*maxLeaf + int32(size)
}

// addLeaf inserts l at index n of p.sorted and returns the leaf's number.
func (p *partition) addLeaf(n int, start int64, l leaf) int32 {
	number := int32(len(p.leaves))
	if last := len(p.free) - 1; last >= 0 {
		number, p.free = p.free[last], p.free[:last]
		p.leaves[number] = l
	} else {
		p.leaves = append(p.leaves, l)
	}
	p.sorted, p.starts = slices.Insert(p.sorted, n, number), slices.Insert(p.starts, n, start)
	return number
}

// split moves about half of the full leaf at index n of p.sorted to a new leaf.
func (p *partition) split(n int) {
	left := p.sorted[n]
	all := p.leaves[left].entries
	due, key := p.median(all)
	var later [maxLeaf]bool
	moved := 0
	for at, e := range all {
		if e.due() > due || e.due() == due && string(p.records.key(e.id)) >= string(key) {
			later[at] = true
			moved++
		}
	}
	p.leaves[left].entries = slices.Grow([]dueEntry(nil), maxLeaf-moved)
	right := p.addLeaf(n+1, due, leaf{slices.Clone(key), slices.Grow([]dueEntry(nil), moved)})
	for at, e := range all {
		if later[at] {
			p.push(right, e)
		} else {
			p.push(left, e)
		}
	}
}

// median estimates the middle of a full leaf from a sample, which is much cheaper than sorting the
// leaf. The key is nil if the due time alone divides the sample.
func (p *partition) median(entries []dueEntry) (due int64, key []byte) {
	const stride = 8
	var sample [maxLeaf/stride - 1]dueEntry
	for i := range sample {
		sample[i] = entries[(i+1)*stride]
	}
	slices.SortFunc(sample[:], p.records.compareDue)
	before, middle := sample[len(sample)/2-1], sample[len(sample)/2]
	if before.due() < middle.due() {
		return middle.due(), nil
	}
	return middle.due(), p.records.key(middle.id)
}

// remove removes a record from its leaf.
func (p *partition) remove(r *record) {
	l := &p.leaves[r.pos/maxLeaf]
	last := len(l.entries) - 1
	moved := l.entries[last]
	l.entries[r.pos%maxLeaf] = moved
	l.entries = l.entries[:last]
	p.records.at(moved.id).pos = r.pos
	r.pos = -1
	if last < minLeaf && len(p.sorted) > 1 {
		p.merge(p.find(moved.due(), p.records.key(moved.id)))
	}
}

// merge deletes the leaf at index n of p.sorted. A neighbor takes over its range and its entries.
func (p *partition) merge(n int) {
	number := p.sorted[n]
	entries := p.leaves[number].entries
	p.leaves[number], p.free = leaf{}, append(p.free, number)
	p.sorted, p.starts = slices.Delete(p.sorted, n, n+1), slices.Delete(p.starts, n, n+1)
	for _, e := range entries {
		p.insert(e)
	}
}
