package table

import (
	"bytes"
	"math/bits"
	"slices"
	"sort"
)

// A dueScan merges the records that are due in [from, to) from several partitions, ordered by due
// time and then key. In addition to its own records, a page costs one binary search and up to two
// leaves per partition.
type dueScan struct {
	records  *records
	from, to int64
	after    []byte       // records due exactly at from must have a greater key
	cursors  []*dueCursor // sorted by head, earliest last
}

// A dueCursor is a scan's position in one partition.
type dueCursor struct {
	part *partition
	leaf int      // index in part.sorted
	rest uint64   // bit set of the leaf's matching entries that come after head
	head dueEntry // next entry to return
}

// add includes a partition in the scan.
func (s *dueScan) add(p *partition) {
	s.advance(&dueCursor{part: p, leaf: p.find(s.from, s.after) - 1})
}

// next returns the next record. At least one cursor must be left.
func (s *dueScan) next() id {
	last := len(s.cursors) - 1
	c := s.cursors[last]
	s.cursors = s.cursors[:last]
	i := c.head.id
	s.advance(c)
	return i
}

// advance moves c to its next entry and inserts c into s.cursors, unless no entry is left.
func (s *dueScan) advance(c *dueCursor) {
	p := c.part
	for c.rest == 0 {
		if c.leaf++; c.leaf >= len(p.sorted) || c.leaf > 0 && p.starts[c.leaf] >= s.to {
			return
		}
		c.rest = s.matching(p.leaves[p.sorted[c.leaf]].entries)
	}
	entries := p.leaves[p.sorted[c.leaf]].entries
	least := bits.TrailingZeros64(c.rest)
	for rest := c.rest & (c.rest - 1); rest != 0; rest &= rest - 1 {
		at := bits.TrailingZeros64(rest)
		if entries[at].due() <= entries[least].due() && s.records.compareDue(entries[at], entries[least]) < 0 {
			least = at
		}
	}
	c.head, c.rest = entries[least], c.rest&^(1<<least)
	at := sort.Search(len(s.cursors), func(n int) bool { return s.records.compareDue(s.cursors[n].head, c.head) < 0 })
	s.cursors = slices.Insert(s.cursors, at, c)
}

// matching returns the bit set of the entries that are in the scan's range.
func (s *dueScan) matching(entries []dueEntry) (found uint64) {
	for at, e := range entries {
		due := e.due()
		if due < s.to && (due > s.from || due == s.from && bytes.Compare(s.records.key(e.id), s.after) > 0) {
			found |= 1 << at
		}
	}
	return found
}
