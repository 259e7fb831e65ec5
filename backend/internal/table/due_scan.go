package table

import (
	"bytes"
	"cmp"
	"slices"
)

// A dueScan selects the first limit records that are due in [from, to), ordered by due time and
// then key.
type dueScan struct {
	records  *records
	from, to int64
	after    string // records due exactly at from must have a greater key
	limit    int
	found    []dueRecord
	bound    dueRecord // records after this one cannot be on the page
	bounded  bool      // whether bound is set, which takes limit records
}

type dueRecord struct {
	due int64
	key []byte // cached, because sorting compares each key many times
	id  id
}

func (a dueRecord) compare(b dueRecord) int {
	if a.due != b.due {
		return cmp.Compare(a.due, b.due)
	}
	return bytes.Compare(a.key, b.key)
}

// walk visits the subtree of p's heap that is rooted at index at. It skips the children of a record
// that is due too late, because they cannot be due earlier.
func (s *dueScan) walk(p *partition, at int) {
	if at >= len(p.dues) {
		return
	}
	due := p.dues[at]
	if due >= s.to || s.bounded && due > s.bound.due {
		return
	}
	if i := p.ids[at]; due >= s.from {
		e := dueRecord{due, s.records.key(i), i}
		if p.keyed && s.bounded && e.compare(s.bound) > 0 {
			return
		}
		s.add(e)
	}
	for c := at*arity + 1; c <= at*arity+arity; c++ {
		s.walk(p, c)
	}
}

// add keeps e if it could be on the page. When the candidates reach twice the limit, add drops the
// later half, which keeps the cost proportional to the size of the range.
func (s *dueScan) add(e dueRecord) {
	if e.due == s.from && string(e.key) <= s.after || s.bounded && e.compare(s.bound) > 0 {
		return
	}
	s.found = append(s.found, e)
	if len(s.found) >= 2*s.limit {
		s.cut()
	}
}

// cut sorts the candidates and drops those beyond the limit.
func (s *dueScan) cut() {
	slices.SortFunc(s.found, dueRecord.compare)
	if len(s.found) >= s.limit {
		s.found = s.found[:s.limit]
		s.bound, s.bounded = s.found[s.limit-1], true
	}
}
