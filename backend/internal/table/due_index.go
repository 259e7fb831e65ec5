package table

import "strings"

// partitions is the due index. It has one partition for each queue and stripe that has records, and
// finds them by key or by number.
type partitions struct {
	records *records
	byKey   map[partKey]*partition
	list    []*partition // indexed by number; nil marks a free number
	free    []int32
}

type partKey struct {
	queue  string
	stripe uint16
}

// of returns the partition that contains r.
func (ps *partitions) of(r *record) *partition { return ps.list[r.part] }

// join adds a record that has no due time to the partition for k.
func (ps *partitions) join(r *record, k partKey) *partition {
	p := ps.byKey[k]
	if p == nil {
		p = ps.make(k)
	}
	p.members++
	r.part = p.number
	return p
}

// make creates the partition for k.
func (ps *partitions) make(k partKey) *partition {
	k.queue = strings.Clone(k.queue) // the caller's string may pin a large buffer
	p := &partition{partKey: k, records: ps.records}
	ps.byKey[k] = p
	if last := len(ps.free) - 1; last >= 0 {
		p.number = ps.free[last]
		ps.free = ps.free[:last]
		ps.list[p.number] = p
		return p
	}
	p.number = int32(len(ps.list))
	ps.list = append(ps.list, p)
	return p
}

// leave removes a record from its partition and frees the partition if it becomes empty.
func (ps *partitions) leave(i id, r *record) {
	p := ps.of(r)
	p.set(i, r, never)
	p.members--
	if p.members == 0 {
		delete(ps.byKey, p.partKey)
		ps.list[p.number] = nil
		ps.free = append(ps.free, p.number)
	}
}
