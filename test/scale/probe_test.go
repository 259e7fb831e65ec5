//go:build linux

package scale_test

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/percentile"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// errProbeSkipped marks fire times of a probe that did not run but have an outcome. It is a matter
// of timing, like lateness.
var errProbeSkipped = errors.New("the probe skipped fire times")

// stopProbe pauses a probe once it has run for a fire time after ended. It returns the probe's runs,
// sorted by fire time, and the number of fire times that the store lists as skipped or lost.
//
// The runs of a probe may overlap, so a run can reach the log before that of an earlier fire time.
// The log is complete only when no run is pending.
func (b *bench) stopProbe(log *executionLog, id string, ended time.Time) (runs []probeRun, explained uint64) {
	ctx := b.t.Context()
	waitfor.Condition(b.t, id+" runs after the burst", func() bool {
		return slices.ContainsFunc(log.probeRuns(id), func(r probeRun) bool { return r.fire.After(ended) })
	})
	running, err := b.client.Job(ctx, id) // read first, because the pause skips the overdue fire times
	must(b.t, err)
	must(b.t, b.client.Pause(ctx, id, "", time.Time{}))
	var paused core.JobStatus
	waitfor.Condition(b.t, "the runs of "+id+" have ended", func() bool {
		paused, err = b.client.Job(ctx, id)
		return err == nil && paused.Counts.Pending == 0
	})
	runs = log.probeRuns(id)
	slices.SortFunc(runs, func(x, y probeRun) int { return x.fire.Compare(y.fire) })
	return runs, running.Counts.SkippedMisfire + running.Counts.SkippedOverlap + paused.Counts.Lost
}

// reportProbe reports the lateness of a probe's fire times from began up to the first one after
// ended. It fails the test if a fire time ran twice, or neither ran nor has another outcome.
func (b *bench) reportProbe(log *executionLog, id, name string, began, ended time.Time) {
	runs, explained := b.stopProbe(log, id, ended)
	var late []time.Duration
	missing := uint64(0)
	for i, r := range runs {
		if i > 0 && r.fire.Equal(runs[i-1].fire) {
			b.t.Errorf("%s ran twice for %v", id, r.fire)
			continue
		}
		if r.fire.Before(began) {
			continue
		}
		if i > 0 {
			missing += uint64(r.fire.Sub(runs[i-1].fire)/probeInterval - 1)
		}
		if b.profile && r.late > probeTarget {
			fmt.Printf("%s was %v late, %v after the start\n", id, r.late, r.fire.Sub(began))
		}
		if late = append(late, r.late); r.fire.After(ended) {
			break
		}
	}
	if missing > explained {
		b.t.Errorf("%d fire times of %s did not run, but only %d were skipped or lost", missing, id, explained)
	}
	var problem error
	if missing > 0 {
		problem = fmt.Errorf("%w (%d)", errProbeSkipped, missing)
	}
	b.duration(name+": p99 lateness", percentile.Of(late, 99), 0, nil)
	b.duration(name+": worst lateness", slices.Max(late), probeTarget, problem)
}
