package finder

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
)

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
func (f *Finder) readLead() clock.Micros { return f.clampLead(&f.leads.least) }

// LongestLead returns how long before a bucket's start any pod may prefetch it.
func (f *Finder) LongestLead() clock.Micros { return f.clampLead(&f.leads.most) }

// clampLead returns the reported read lead, limited to its bounds. If none was reported, it returns
// this pod's required lead.
func (f *Finder) clampLead(reported *atomic.Int64) clock.Micros {
	if lead := clock.Micros(reported.Load()); lead != 0 {
		return max(minReadLead, min(lead, maxReadLead))
	}
	return f.requiredLead()
}

// requiredLead returns the read lead that this pod needs, based on its measured read time.
func (f *Finder) requiredLead() clock.Micros {
	slowest := int64(0)
	for i := range f.queues {
		slowest = max(slowest, f.queues[i].readTime.Load())
	}
	return max(minReadLead, min(maxReadLead, 200*clock.Millisecond+2*clock.Micros(slowest)))
}

// WasRead reports whether the bucket that contains due may already have been prefetched at time now.
func (f *Finder) WasRead(due, now clock.Micros) bool {
	return due < assign.BucketStart(assign.BucketOf(now+f.LongestLead())+1)
}
