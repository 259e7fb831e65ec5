package core

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// shared is what the loop tells those who read.
type shared struct {
	view    atomic.Pointer[view]
	reading atomic.Int64 // microseconds: how long reading a bucket takes
	late    atomic.Int64 // microseconds: how late the pod's latest claims were
	grace   atomic.Int64 // microseconds
	leads   leads
	lull    lull
	sticky  atomic.Pointer[stickyTime] // for when this pod asks for a sticky deal; nil: it never has
	gone    atomic.Bool                // the pod drains, or has no session
	behind  atomic.Bool                // it holds entries that it should have claimed by now
	away    atomic.Bool                // the store cannot be used
	faults  faults

	server atomic.Pointer[string]
	epoch  atomic.Pointer[string]
	tenure atomic.Pointer[tenure]
}

// A tenure is the time of one session, as a context.
type tenure struct {
	session string
	ctx     context.Context //nolint:containedctx // locks' contexts are made from it
}

// named returns the server that answers, "" if it is not known.
func (s *shared) named() string {
	if name := s.server.Load(); name != nil {
		return *name
	}
	return ""
}

// open begins a session's tenure.
func (s *shared) open(base context.Context, session string) context.CancelCauseFunc {
	ctx, cancel := context.WithCancelCause(base)
	s.tenure.Store(&tenure{session: session, ctx: ctx})
	return cancel
}

// How long before its start a bucket is read ahead: as late as the reading takes, so that few entries come due in a bucket
// that was read already.
const (
	minReadLead = 250 * millisecond
	maxReadLead = 600 * millisecond
)

// A pod must know of an entry whether the pod that it is dealt to has read it: that one reads a bucket once. So all read it as
// long before its start as the slowest of them needs, which each tells with its beats.

// leads is what the pods' read lead has lately been. A pod reads by the least of it and keeps entries by the greatest, for the
// others may have heard of a change before it or after it.
type leads struct {
	heard []heardLead
	least atomic.Int64 // microseconds; 0: no pod has told any
	most  atomic.Int64
}

type heardLead struct {
	at   time.Duration // by the monotonic clock
	lead micros
}

// leadTime is how long it takes at most until all have heard of a change.
const leadTime = 1500 * time.Millisecond

// hear takes the read lead of a new view. Only the loop calls it.
func (l *leads) hear(lead micros, now time.Duration) {
	old := 0
	for old+1 < len(l.heard) && now-l.heard[old+1].at > leadTime { // a lead counts until another has been told for so long
		old++
	}
	l.heard = append(slices.Delete(l.heard, 0, old), heardLead{now, lead})
	least, most := lead, lead
	for _, h := range l.heard {
		least, most = min(least, h.lead), max(most, h.lead)
	}
	l.least.Store(int64(least))
	l.most.Store(int64(most))
}

// readLead is how long before its start this pod reads a bucket ahead.
func (s *shared) readLead() micros { return s.leadOf(&s.leads.least) }

// leadOf returns a read lead within its bounds.
func (s *shared) leadOf(told *atomic.Int64) micros {
	if lead := micros(told.Load()); lead != 0 {
		return max(minReadLead, min(lead, maxReadLead))
	}
	return s.needsLead()
}

// needsLead is the read lead that this pod needs.
func (s *shared) needsLead() micros {
	return max(minReadLead, min(maxReadLead, 200*millisecond+2*micros(s.reading.Load())))
}

// wasRead reports whether the bucket of a due time has been read by now.
func (s *shared) wasRead(due, now micros) bool {
	return due < bucketStart(bucketOf(now+s.leadOf(&s.leads.most))+1)
}

// faults remembers which jobs a pod cannot read, so that it says so once for each.
type faults struct {
	mu   sync.Mutex
	told map[string]string // by key
}

// maxFaults bounds what is remembered; beyond it a fault may be told again.
const maxFaults = 10_000

func (f *faults) first(key string, err error) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.told[key] == err.Error() {
		return false
	}
	if f.told == nil || len(f.told) >= maxFaults {
		f.told = map[string]string{}
	}
	f.told[key] = err.Error()
	return true
}
