package fleet

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A profileTable holds the profiles of all sessions of a listing, in the order of their IDs. It is immutable.
type profileTable []*profileRow

type profileRow struct {
	profile

	hash   uint64
	status Info
}

func (t profileTable) find(id string) (int, bool) {
	return slices.BinarySearchFunc(t, id, func(row *profileRow, id string) int { return cmp.Compare(row.ID, id) })
}

// rowFor returns the table's own row if it has the same profile, and a new one otherwise.
func (t profileTable) rowFor(p *profile) *profileRow {
	if i, ok := t.find(p.ID); ok && reflect.DeepEqual(&t[i].profile, p) {
		return t[i]
	}
	status, _ := DecodeInfo(p.Info) // a pod is alive even if its info cannot be decoded
	return &profileRow{profile: *p, hash: keyspace.Hash(string(format.MarshalPlain(p))), status: status}
}

// afterListing returns the table of a listing.
func (t profileTable) afterListing(all []storetype.Session) profileTable {
	next := make(profileTable, len(all))
	for i := range all {
		next[i] = t.rowFor(new(profileOf(&all[i])))
	}
	slices.SortFunc(next, func(a, b *profileRow) int { return cmp.Compare(a.ID, b.ID) })
	return next
}

// afterRoster returns the table of the roster's author. It returns false if t is too old or too new
// for the roster's changes.
func (t profileTable) afterRoster(r *roster) (profileTable, bool) {
	next := slices.Clone(t)
	for _, id := range r.Removed {
		if i, ok := next.find(id); ok {
			next = slices.Delete(next, i, i+1)
		}
	}
	for i := range r.Changed {
		row := t.rowFor(&r.Changed[i])
		switch at, known := next.find(row.ID); {
		case !known:
			next = slices.Insert(next, at, row)
		case !next[at].Ended: // a session never reopens
			next[at] = row
		}
	}
	return next, next.checksum() == r.Checksum && len(next.open()) == len(r.Heartbeats)
}

func (t profileTable) checksum() (sum uint64) {
	for _, row := range t {
		sum = keyspace.Mix(sum ^ row.hash)
	}
	return sum
}

// open returns the rows of the open sessions.
func (t profileTable) open() profileTable {
	return slices.DeleteFunc(slices.Clone(t), func(row *profileRow) bool { return row.Ended })
}

// sessions returns the listing for which afterRoster has returned t. The sessions have no Info.
func (t profileTable) sessions(r *roster) []storetype.Session {
	all, heartbeats := make([]storetype.Session, len(t)), r.Heartbeats
	for i, row := range t {
		all[i] = storetype.Session{ID: row.ID, Pod: row.Pod, TTL: row.TTL, Ended: row.Ended}
		if !row.Ended {
			all[i].Beat = r.Base + heartbeats[0]
			heartbeats = heartbeats[1:]
		}
	}
	return all
}

// changeLifetime is how long a change stays in the roster. Every pod reads it twice in that time.
const changeLifetime = 5 * HeartbeatInterval / 2

// A profileLog holds the current table and its recent changes. Every pod keeps one, so that any pod
// can become the author.
type profileLog struct {
	table     profileTable
	changedAt map[string]time.Duration // monotonic time, by session
}

func (l *profileLog) replace(next profileTable, now, slack time.Duration) {
	maps.DeleteFunc(l.changedAt, func(_ string, at time.Duration) bool { return now-at > changeLifetime+slack })
	if l.table != nil && !slices.Equal(l.table, next) {
		l.noteMissing(l.table, next, now)
		l.noteMissing(next, l.table, now)
	}
	l.table = next
}

// noteMissing records a change for each of the rows that the other table lacks.
func (l *profileLog) noteMissing(rows, other profileTable, now time.Duration) {
	for _, row := range rows {
		if i, ok := other.find(row.ID); !ok || other[i].hash != row.hash {
			l.changedAt = lazymap.Set(l.changedAt, row.ID, now)
		}
	}
}

// newRoster returns a roster with the checksum and the changes.
func (l *profileLog) newRoster() *roster {
	r := &roster{Checksum: l.table.checksum()}
	for _, id := range slices.Sorted(maps.Keys(l.changedAt)) {
		if i, ok := l.table.find(id); ok {
			r.Changed = append(r.Changed, l.table[i].profile)
		} else {
			r.Removed = append(r.Removed, id)
		}
	}
	return r
}
