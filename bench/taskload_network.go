package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/internal/tcpproxy"
)

const (
	// networkRoundTrip is the round-trip time between any two processes of the network workload.
	networkRoundTrip = time.Millisecond

	// networkPause is the time between two calls of the producer in the network workload. It keeps the
	// load low, so that the results show round trips and syncs rather than a lack of CPU time.
	networkPause = 5 * time.Millisecond
)

func networkSpec() taskLoadSpec {
	return taskLoadSpec{
		name: figure.NetworkLoad, tasks: 500, run: (*taskLoadRun).network,
		groups:   grouping{name: "hooks", count: 1, limit: 1, ordered: true},
		latency:  tcpproxy.Latency{Request: networkRoundTrip / 2, Reply: networkRoundTrip / 2},
		dispatch: dispatchSpec{pods: 4, workers: 10, warmup: 3 * time.Second},
	}
}

// network measures the latency of single tasks and the rate of one ordered group, with a delay
// between all processes.
func (r *taskLoadRun) network(ctx context.Context) error {
	if err := r.startPods(ctx, r.w.Warmup); err != nil {
		return err
	}
	roundTrip, err := measureRoundTrip(ctx, r.w.taskLoad().latency)
	if err != nil {
		return err
	}
	r.measures[figure.RoundTrip] = millis(roundTrip)

	single := taskPhase{From: firstUngrouped, To: firstUngrouped + r.w.Tasks, Producers: 1, Pause: networkPause, Timed: true}
	if err := r.runPhase(ctx, single); err != nil {
		return err
	}
	calls, err := r.producer.call(ctx, request{CallTimes: true})
	if err != nil {
		return fmt.Errorf("read the enqueue times: %w", err)
	}
	setPercentile(r.measures, figure.EnqueueP50, calls.CallTimes, 50)
	setPercentile(r.measures, figure.EnqueueP99, calls.CallTimes, 99)

	if _, _, err := r.submit(ctx, taskPhase{To: r.w.Tasks, Batch: backlogBatch}); err != nil {
		return err
	}
	ran, err := r.finish(ctx, r.submitted)
	if err != nil || len(ran) < r.submitted {
		return err // omitting the tasks that never started would improve the results
	}
	var waits []time.Duration
	var ordered []record
	for _, x := range ran {
		if single.has(int(x.job)) {
			waits = append(waits, time.Duration(x.start-x.fire))
		} else {
			ordered = append(ordered, x)
		}
	}
	setTaskDelays(r.measures, waits)
	setRate(r.measures, figure.OrderedRate, len(ordered)-1, span{From: nanoTime(ordered[0].start), To: nanoTime(ordered[len(ordered)-1].start)})
	return nil
}
