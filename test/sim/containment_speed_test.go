//go:build belfrysim

package sim

import (
	"fmt"
	"time"
)

// These allowances cover the differences between two healthy runs of one workload.
const (
	// countSlack is for small samples, in which one run before or after a boundary exceeds 20%.
	countSlack = 2

	// startSlack is for a lost notification, or a retry that waits for another pod.
	startSlack = 5 * time.Second

	// busySlack is for clusters without a free worker, where a run waits for another tenant's handler.
	busySlack = longestBusyHandler
)

// allowedLag returns how much later than in the baseline the tenant's successes may come. A tenant
// can be one cycle behind in each thing that it waits for: its rate, its schedule, a slot or a worker.
func (w *workload) allowedLag(t *tenant) time.Duration {
	lag := startSlack + t.rate.Per + t.every
	if t.limit > 0 || w.busy {
		lag += t.longest
	}
	if w.busy {
		lag += busySlack
	}
	if t.handler == w.outage {
		lag += resumeTime
	}
	return lag
}

// checkSpeed returns an error unless the tenant keeps keptShare of its successes in the baseline. It
// compares the counts every five seconds, so that a tenant cannot hide a pause by catching up later.
func (r *workloadRun) checkSpeed(base *workloadRun, t *tenant) error {
	begin, settled := time.Duration(0), detectionTime
	if t.handler == r.outage {
		begin, settled = outageLength, outageLength
	}
	lag := r.allowedLag(t)
	for at := settled; at+lag <= r.ended; at += 5 * time.Second {
		got := r.count(t, callSucceeded, settled, at+lag)
		want := base.count(t, callSucceeded, settled, at)
		// A tenant that was ahead of the baseline has less work left, so its lead counts too.
		lead := max(0, r.count(t, callSucceeded, begin, settled)-base.count(t, callSucceeded, begin, settled))
		if float64(got+lead+countSlack) < keptShare*float64(want) {
			return fmt.Errorf("is slow: after %v, it had %d successes by %v, but the baseline had %d by %v",
				settled, got, at+lag, want, at)
		}
	}
	// The single run of a one-off job is within countSlack, so it needs a check of its own.
	if t.once > 0 && r.successes[t] == 0 && base.count(t, callSucceeded, 0, r.ended-lag-detectionTime) > 0 {
		return fmt.Errorf("has not succeeded by %v", r.ended)
	}
	return nil
}

// checkRate returns an error if failures use more than a tenth of the tenant's rate, rounded up.
func (r *workloadRun) checkRate(t *tenant) error {
	if t.rate.IsZero() || t.handler == r.outage {
		return nil
	}
	starts := t.rate.Starts * int((r.ended-detectionTime)/t.rate.Per)
	if failures := r.count(t, callFailed, detectionTime, r.ended); failures > (starts+9)/10 {
		return fmt.Errorf("lost its rate: failures used %d of %d starts after %v", failures, starts, detectionTime)
	}
	return nil
}
