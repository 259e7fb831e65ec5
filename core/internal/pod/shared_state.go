package pod

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
)

// sharedState is the state that the event loop shares with the pod's other goroutines.
type sharedState struct {
	maintenance  atomic.Pointer[records.Maintenance] // nil until it has been read
	move         atomic.Pointer[meta.Move]           // the store's latest migration; nil if there was none
	view         atomic.Pointer[fleet.View]
	overload     atomic.Bool  // see plan.Load
	grace        atomic.Int64 // current grace period, in microseconds
	leads        readLeads
	idle         idlePeriod
	sticky       atomic.Pointer[assign.StickyPeriod] // this pod's request for sticky assignment; nil if it never made one
	notClaiming  atomic.Bool                         // claims are suspended by a drain, a lost session, a rollback or a wrong clock
	behind       atomic.Bool                         // the pod holds overdue entries
	storeFailed  atomic.Int64                        // the store time of the latest failed store call, in microseconds
	refusedUntil atomic.Int64                        // monotonic time; see Pod.Ready
	storeDown    atomic.Bool                         // the store is unavailable
	chores       atomic.Int64                        // length of jobTable.chores, if its first record is due
	scan         scanSignals
	watchFilter  chan watchFilter // holds the latest filter until the watch takes it
	filed        filedQueues
	unreadable   unreadableJobs
	queues       []queueState // parallel to Options.Queues

	obeyedOverrides atomic.Uint64 // see fleet.Info.Overrides

	server atomic.Pointer[string]
	epoch  atomic.Pointer[string]
	scope  atomic.Pointer[sessionScope]
}

// A sessionScope holds a context that is cancelled when its session ends.
type sessionScope struct {
	session string
	ctx     context.Context //nolint:containedctx // parent of the contexts of locks
}

// serverName returns the name of the current store server, or "" if it is unknown.
func (s *sharedState) serverName() string {
	if name := s.server.Load(); name != nil {
		return *name
	}
	return ""
}

// openScope creates the scope for a new session and returns the function that cancels it.
func (s *sharedState) openScope(base context.Context, session string) context.CancelCauseFunc {
	ctx, cancel := context.WithCancelCause(base)
	s.scope.Store(&sessionScope{session: session, ctx: ctx})
	return cancel
}

// Bounds of the read lead, which is how long before its start a bucket is prefetched. The lead is
// kept as short as the read time allows, so that few entries become due in a bucket that was
// already prefetched.
const (
	minReadLead = 250 * clock.Millisecond
	maxReadLead = 600 * clock.Millisecond
)

// Each bucket is prefetched only once, so a pod that reschedules a job must know whether the
// assigned pod has already read the bucket. All pods therefore use the same read lead. Each pod
// publishes the lead that it needs in its heartbeats, and the longest one applies.

// readLeads tracks the recent values of the cluster's read lead. Pods learn of a new value at
// different times. To stay consistent, a pod prefetches with the smallest recent value and decides
// which entries to keep with the largest.
type readLeads struct {
	samples []leadSample
	least   atomic.Int64 // in microseconds; 0 if no pod has published a lead
	most    atomic.Int64
}

type leadSample struct {
	at   time.Duration // monotonic time of the sample
	lead clock.Micros
}

// leadPropagation is the longest time that a new read lead takes to reach all pods.
const leadPropagation = 1500 * time.Millisecond

// observe records the read lead of a new cluster view. Only the event loop may call it.
func (l *readLeads) observe(lead clock.Micros, now time.Duration) {
	// A sample expires leadPropagation after it was superseded.
	old := 0
	for old+1 < len(l.samples) && now-l.samples[old+1].at > leadPropagation {
		old++
	}
	l.samples = append(slices.Delete(l.samples, 0, old), leadSample{now, lead})
	least, most := lead, lead
	for _, h := range l.samples {
		least = min(least, h.lead)
		most = max(most, h.lead)
	}
	l.least.Store(int64(least))
	l.most.Store(int64(most))
}

// readLead returns how long before a bucket's start this pod prefetches it.
func (s *sharedState) readLead() clock.Micros { return s.clampLead(&s.leads.least) }

// clampLead returns the reported read lead, limited to its bounds. If none was reported, it returns
// this pod's required lead.
func (s *sharedState) clampLead(reported *atomic.Int64) clock.Micros {
	if lead := clock.Micros(reported.Load()); lead != 0 {
		return max(minReadLead, min(lead, maxReadLead))
	}
	return s.requiredLead()
}

// requiredLead returns the read lead that this pod needs, based on its measured read time.
func (s *sharedState) requiredLead() clock.Micros {
	slowest := int64(0)
	for i := range s.queues {
		slowest = max(slowest, s.queues[i].readTime.Load())
	}
	return max(minReadLead, min(maxReadLead, 200*clock.Millisecond+2*clock.Micros(slowest)))
}

// wasRead reports whether the bucket that contains due may already have been prefetched at time
// now.
func (s *sharedState) wasRead(due, now clock.Micros) bool {
	return due < assign.BucketStart(assign.BucketOf(now+s.clampLead(&s.leads.most))+1)
}

// unreadableJobs remembers the jobs that the pod cannot decode, so that each is reported only once.
type unreadableJobs struct {
	mu       sync.Mutex
	reported map[string]string // last reported error text, by record key
}

// maxUnreadableJobs is the number of remembered jobs at which the set is cleared. A job may then be
// reported again.
const maxUnreadableJobs = 10_000

func (u *unreadableJobs) firstReport(key string, err error) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.reported[key] == err.Error() {
		return false
	}
	if u.reported == nil || len(u.reported) >= maxUnreadableJobs {
		u.reported = map[string]string{}
	}
	u.reported[key] = err.Error()
	return true
}

// stickyRequest returns the period for which this pod requests sticky assignment.
func (s *sharedState) stickyRequest() assign.StickyPeriod {
	if t := s.sticky.Load(); t != nil {
		return *t
	}
	return assign.StickyPeriod{}
}

// requestSticky starts or extends this pod's request for sticky assignment. It is called when a
// bucket holds many entries.
func (s *sharedState) requestSticky(bucket int64) {
	t := s.stickyRequest().Next(bucket)
	s.sticky.Store(&t)
}
