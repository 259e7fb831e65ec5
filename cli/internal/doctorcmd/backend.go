package doctorcmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// roundTrips is the number of round trips to measure.
const roundTrips = 5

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
	d.probe.RoundTrip = took[len(took)/2]
	d.RoundTrip = explain.Round(d.probe.RoundTrip).String()
	if d.probe.Skew, d.Clock = 0, "the backend has no clock"; !d.Time.IsZero() {
		d.probe.Skew = skew
		d.Clock = clockText(d.probe.Skew, took[0])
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
	d.Time, d.probe.Skew = now, time.Since(now)
	d.Clock = "the backend has no clock, so the pods' clocks are used: " + strings.ReplaceAll(clockText(d.probe.Skew, health.MaxSkew), "the backend's", "theirs")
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
