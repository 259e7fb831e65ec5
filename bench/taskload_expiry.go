package bench

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
)

// minRetention is the shortest retention that belfry accepts.
const minRetention = time.Minute

// expiry submits tasks at a steady rate for one retention period and then for the window, during
// which the pods must also remove finished tasks.
func (r *taskLoadRun) expiry(ctx context.Context) error {
	if err := r.startPods(ctx, r.w.Warmup); err != nil {
		return err
	}
	length := minRetention + r.w.Window
	n, period, err := r.submit(ctx, taskPhase{To: r.w.Tasks, Rate: float64(r.w.Tasks) / length.Seconds(), Within: length + time.Second})
	if err != nil {
		return err
	}
	ran, err := r.finish(ctx, n)
	if err != nil {
		return err
	}
	addExpiryMeasures(r.measures, ran, span{From: period.From, To: period.From.Add(length)}, time.Now())
	return r.countExpired(ctx, n)
}

// countExpired counts the submitted tasks that are no longer in the store.
func (r *taskLoadRun) countExpired(ctx context.Context, submitted int) error {
	client, err := r.client()
	if err != nil {
		return err
	}
	stored := 0
	for _, err := range client.Jobs(ctx, core.JobQuery{}) {
		if err != nil {
			return err
		}
		stored++
	}
	r.measures[figure.TasksExpired] = float64(max(submitted-stored, 0))
	return nil
}

// addExpiryMeasures compares the first retention period of the load with the rest, and counts the
// tasks whose retention had passed when the pods stopped.
func addExpiryMeasures(m figure.Measures, ran []record, load span, stopped time.Time) {
	before := span{From: load.From, To: load.From.Add(minRetention)}
	during := span{From: before.To, To: load.To}
	measure := func(period span, rate, p99 figure.Measure) {
		started := 0
		var delays []time.Duration
		for _, x := range ran {
			if period.has(x.start) {
				started++
			}
			if period.has(x.fire) {
				delays = append(delays, time.Duration(x.start-x.fire))
			}
		}
		setRate(m, rate, started, period)
		setPercentile(m, p99, delays, 99)
	}
	measure(before, figure.TasksRun, figure.TaskDelayP99)
	measure(during, figure.ExpiryRun, figure.ExpiryDelayP99)
	due := 0
	for _, x := range ran {
		if stopped.Sub(nanoTime(x.end)) >= minRetention {
			due++
		}
	}
	m[figure.TasksPastRetention] = float64(due)
}
