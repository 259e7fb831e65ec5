package assign

import (
	"github.com/belfry-io/belfry/core/internal/clock"
)

// Under high load the assignment is sticky: a stripe stays with the same pod for a minute.
//
// A pod that completes a run late keeps the job's next fire time (R18). If stripes were reassigned
// every second, that pod would also receive its share of the jobs that other pods completed. It
// would fall further behind and end up with most of the work.

const (
	stickyTerm        = 60                 // number of buckets for which a stripe keeps its pod; terms are staggered by stripe
	stickyDelay       = 4 * clock.Second   // time for a request to reach all pods before it takes effect
	stickyDuration    = 2 * clock.Minute   // how far into the future a request extends
	stickyRenewBefore = stickyDuration / 2 // a request is extended when less than this remains
)

// A StickyPeriod is the time range for which a pod requests sticky assignment.
type StickyPeriod struct {
	From clock.Micros `json:"from"`
	To   clock.Micros `json:"to"`
}

// covers reports whether the period contains the whole bucket.
func (p StickyPeriod) covers(bucket int64) bool {
	return p.From <= BucketStart(bucket) && BucketStart(bucket+1) <= p.To
}

// Next returns the period to request after the pod has found many entries in a bucket.
func (p StickyPeriod) Next(bucket int64) StickyPeriod {
	at := BucketStart(bucket)
	switch {
	case p.To <= at+stickyDelay || at+stickyDelay < p.From: // the period is ending, or the store's clock stepped back
		return StickyPeriod{From: at + stickyDelay, To: at + stickyDuration}
	case p.To-at < stickyRenewBefore:
		p.To = at + stickyDuration
	}
	return p
}

// isSticky reports whether a bucket uses sticky assignment, which any one pod can request.
func isSticky(bucket int64, pods []Assignee) bool {
	for i := range pods {
		if pods[i].sticky.covers(bucket) {
			return true
		}
	}
	return false
}
