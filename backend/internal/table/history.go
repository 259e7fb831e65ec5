package table

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core"
)

// A historyEntry is one entry in a record's history.
type historyEntry struct {
	time     int64
	data     string
	slot     uint8
	incident bool
}

// A ring is a record's history, sorted by slot. Most records have no history.
type ring []historyEntry

// set stores l in its slot and replaces any previous entry there. It returns the number of bytes
// by which the ring has grown, which may be negative.
func (r *ring) set(l historyEntry) int64 {
	i, found := slices.BinarySearchFunc(*r, l.slot, func(a historyEntry, slot uint8) int { return cmp.Compare(a.slot, slot) })
	if found {
		growth := l.size() - (*r)[i].size()
		(*r)[i] = l
		return growth
	}
	*r = slices.Insert(*r, i, l)
	return l.size()
}

// newest returns a copy of the entries, newest first.
func (r ring) newest() []historyEntry {
	lines := slices.Clone(r)
	slices.SortFunc(lines, func(a, b historyEntry) int {
		return cmp.Or(cmp.Compare(b.time, a.time), cmp.Compare(b.slot, a.slot))
	})
	return lines
}

// An incident is an entry in the store-wide incident log.
type incident struct {
	key string
	historyEntry
}

// MaxIncidents is the number of incidents that the log retains.
const MaxIncidents = 10000

// incidents is the incident log, sorted by time and then key, oldest first. The slice may hold more
// than MaxIncidents entries, so that old entries can be dropped in bulk.
type incidents []incident

// compare orders incidents by time and then key, which is the order used for pagination.
func (a incident) compare(time int64, key string) int {
	if c := cmp.Compare(a.time, time); c != 0 {
		return c
	}
	return cmp.Compare(a.key, key)
}

// add inserts an incident. Incidents arrive roughly in time order, so the insertion is usually near
// the end. If the log is full, add ignores an incident that is older than every retained incident.
func (l *incidents) add(in incident) {
	after := func(a, in incident) int {
		if a.compare(in.time, in.key) > 0 {
			return 1
		}
		return -1
	}
	i, _ := slices.BinarySearchFunc(*l, in, after)
	if i <= len(*l)-MaxIncidents {
		return
	}
	*l = slices.Insert(*l, i, in)
	if len(*l) >= MaxIncidents+MaxIncidents/8 {
		*l = append((*l)[:0], (*l)[len(*l)-MaxIncidents:]...)
		clear((*l)[len(*l):cap(*l)])
	}
}

// readable returns the newest MaxIncidents entries.
func (l incidents) readable() incidents { return l[max(0, len(l)-MaxIncidents):] }

// RewriteIncidents implements [core.IncidentRewriter]. The only possible error is [core.ErrInvalid], in which
// case nothing was changed.
func (t *Table) RewriteIncidents(entries []core.Entry) error {
	if slices.ContainsFunc(entries, func(e core.Entry) bool { return len(e.Data) > core.MaxEntry }) {
		return fmt.Errorf("%w: an incident has more than %d bytes", core.ErrInvalid, core.MaxEntry)
	}
	all := t.incidents.readable()
	for _, e := range entries {
		at := Micros(e.Time)
		first, _ := slices.BinarySearchFunc(all, e.Key, func(in incident, key string) int { return in.compare(at, key) })
		for i := first; i < len(all) && all[i].compare(at, e.Key) == 0; i++ {
			if int(all[i].slot) == e.Slot {
				all[i].data = string(e.Data)
			}
		}
	}
	return nil
}

// Log returns the history of record q.Key, newest first. If q.Key is empty, it returns the
// incidents of all records. The only possible error is [core.ErrInvalid].
func (t *Table) Log(q core.LogQuery) ([]core.Entry, error) {
	if err := CheckLimit(q.Limit); err != nil {
		return nil, err
	}
	p := logPage{limit: q.Limit}
	if q.Key != "" {
		t.recordLog(q, &p)
	} else {
		t.incidentLog(q, &p)
	}
	return p.entries, nil
}

// recordLog fills the page with the history of one record.
func (t *Table) recordLog(q core.LogQuery, p *logPage) {
	for _, l := range t.rings[t.find(q.Key)].newest() {
		in := incident{q.Key, l}
		if !q.Before.IsZero() && in.compare(Micros(q.Before), q.BeforeKey) >= 0 {
			continue
		}
		if !p.add(in) {
			return
		}
	}
}

// incidentLog fills the page with the incidents of all records.
func (t *Table) incidentLog(q core.LogQuery, p *logPage) {
	all := t.incidents.readable()
	end := len(all)
	if !q.Before.IsZero() {
		before := Micros(q.Before)
		end, _ = slices.BinarySearchFunc(all, q.BeforeKey, func(in incident, key string) int {
			return in.compare(before, key)
		})
	}
	for i := end - 1; i >= 0 && p.add(all[i]); i-- {
	}
}

// A logPage collects entries until it reaches its count or size limit.
type logPage struct {
	entries []core.Entry
	limit   int
	bytes   int
}

// add appends an entry and reports whether the page has room for another.
func (p *logPage) add(in incident) bool {
	p.entries = append(p.entries, core.Entry{
		Key:      in.key,
		Slot:     int(in.slot),
		Time:     Time(in.time),
		Data:     []byte(in.data),
		Incident: in.incident,
	})
	p.bytes += len(in.key) + len(in.data)
	return len(p.entries) < p.limit && p.bytes < PageBytes
}
