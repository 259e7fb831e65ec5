package table

import (
	"bytes"
	"cmp"
	"slices"
)

// A dueScan selects the first few records, by due time and key, of those due in a range.
type dueScan struct {
	records  *records
	from, to int64
	after    string // of those due at from, only greater keys
	limit    int
	found    []dueRecord
	bound    dueRecord // later ones are not among the first,
	bounded  bool      // once there are limit of them
}

type dueRecord struct {
	due int64
	key []byte // looked up once: a sort compares each many times
	id  id
}

func (a dueRecord) compare(b dueRecord) int {
	if a.due != b.due {
		return cmp.Compare(a.due, b.due)
	}
	return bytes.Compare(a.key, b.key)
}

// walk visits what of p can be due in the range, from place at downwards. Below a record that is too late all are.
func (s *dueScan) walk(p *part, at int) {
	if at >= len(p.dues) {
		return
	}
	due := p.dues[at]
	if due >= s.to || s.bounded && due > s.bound.due {
		return
	}
	if i := p.ids[at]; due >= s.from {
		s.add(dueRecord{due, s.records.key(i), i})
	}
	for c := at*arity + 1; c <= at*arity+arity; c++ {
		s.walk(p, c)
	}
}

// add keeps e if it may be on the page. At twice the limit the second half is dropped, so a page costs no more than the range is long.
func (s *dueScan) add(e dueRecord) {
	if e.due == s.from && string(e.key) <= s.after || s.bounded && e.compare(s.bound) > 0 {
		return
	}
	s.found = append(s.found, e)
	if len(s.found) >= 2*s.limit {
		s.cut()
	}
}

// cut sorts what was found and drops what is over the limit.
func (s *dueScan) cut() {
	slices.SortFunc(s.found, dueRecord.compare)
	if len(s.found) >= s.limit {
		s.found = s.found[:s.limit]
		s.bound, s.bounded = s.found[s.limit-1], true
	}
}
