package doctorcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	roundTrips      = 5                      // number of round trips to measure
	slowRoundTrip   = 100 * time.Millisecond // round-trip time that noticeably delays claims and starts
	severeRoundTrip = time.Second            // round-trip time that delays heartbeats enough to endanger sessions
	maxSkew         = 2 * time.Second        // the scheduler's limit for a pod's clock skew
)

// measure records the round-trip time to the backend and the skew of this machine's clock.
func (d *diagnosis) measure(ctx context.Context, s client.Client) error {
	var took []time.Duration
	var skew time.Duration
	for range roundTrips {
		sent := time.Now()
		a, err := s.Ping(ctx)
		if err != nil {
			return err
		}
		trip := time.Since(sent)
		if took = append(took, trip); trip == slices.Min(took) {
			d.Epoch, d.Server, d.Time = a.Epoch, a.Server, a.Now
			skew = sent.Add(trip / 2).Sub(a.Now)
		}
	}
	slices.Sort(took)
	d.tripTime = took[len(took)/2]
	d.RoundTrip = explain.Round(d.tripTime).String()
	if d.skew, d.Clock = 0, "the backend has no clock"; !d.Time.IsZero() {
		d.skew = skew
		d.Clock = clockText(d.skew, took[0])
	}
	return nil
}

// useClusterTime takes the time from the pods if the backend has no clock.
func (d *diagnosis) useClusterTime(ctx context.Context, s client.Client) error {
	if !d.Time.IsZero() {
		return nil
	}
	now, err := s.Now(ctx)
	if err != nil {
		return err
	}
	d.Time, d.skew = now, time.Since(now)
	d.Clock = "the backend has no clock, so the pods' clocks are used: " + strings.ReplaceAll(clockText(d.skew, maxSkew), "the backend's", "theirs")
	return nil
}

// clockText describes the clock skew. It treats a skew within the round-trip time as zero, because
// that is the measurement error.
func clockText(skew, trip time.Duration) string {
	switch off := explain.Round(skew.Abs()); {
	case skew.Abs() <= trip:
		return "this machine's clock agrees with the backend's"
	case skew < 0:
		return "this machine's clock is " + off.String() + " behind the backend's"
	default:
		return "this machine's clock is " + off.String() + " ahead of the backend's"
	}
}

// checkLatencyAndSkew reports a slow backend and a skewed local clock.
func (d *diagnosis) checkLatencyAndSkew() {
	const remedy = "check the network and the load on the backend, and run the pods close to the backend"
	switch trip := explain.Round(d.tripTime); {
	case d.tripTime >= severeRoundTrip:
		d.add(severe, "round trip", fmt.Sprintf("a request takes %v, which delays heartbeats and can cause sessions to expire", trip), remedy)
	case d.tripTime >= slowRoundTrip:
		d.add(notice, "round trip", fmt.Sprintf("a request takes %v, which delays claims and the start of runs", trip), remedy)
	}
	if d.skew.Abs() > maxSkew {
		d.add(notice, "clock", d.Clock+", so relative times such as +2h that you enter here are off by the same amount", "synchronize this machine's clock with NTP")
	}
}

// checkRollback reports a rollback that blocks pods. Blocked pods cannot send heartbeats, so the
// other checks then leave out silent pods and unserved jobs, whose remedies would be misleading.
func (d *diagnosis) checkRollback(ctx context.Context, s client.Client) error {
	problem, err := s.StoreRollback(ctx)
	if problem != "" {
		d.podsBlocked = true
		d.add(severe, "rollback", "the store was rolled back or emptied, and the pods that noticed have stopped claiming: "+problem,
			"run belfry adopt to resume all pods with the current data, or restore newer data first")
	}
	return err
}

// checkEmpty reports running pods with no jobs or tasks, which may mean that the store was emptied.
// An idle task queue looks the same, once all of its tasks have expired or were cancelled.
func (d *diagnosis) checkEmpty() {
	if d.empty && d.Pods > 0 && !d.podsBlocked && !d.migrating {
		d.add(notice, "jobs", fmt.Sprintf("the store has %s but no jobs or tasks, which is normal for an idle task queue; "+
			"if jobs are missing, the store may have been emptied and then adopted (its current epoch is %s)", output.Plural(d.Pods, "pod"), d.Epoch),
			"if jobs are missing, run belfry job import FILE, or restart the pod that has --leader --jobs-file")
	}
}
