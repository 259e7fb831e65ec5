package bench

import (
	"context"
	"iter"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/internal/tcpproxy"
)

const (
	// waitLoad is the share of the workers' time that the tasks of a wait workload need.
	waitLoad = 0.7

	// waitFor is how long the default number of tasks takes to arrive in a wait workload.
	waitFor = 20 * time.Second

	// backlogBatch is the number of tasks that a busy workload stores in one call.
	backlogBatch = 1000

	// groupReadsPause is the time between two calls of the producer in the group-reads workload.
	groupReadsPause = 2 * time.Millisecond
)

// A dispatchSpec holds the settings of a dispatch workload, which measures how tasks reach free
// workers. Its producer is a separate process, so that no pod learns of a task by enqueuing it.
type dispatchSpec struct {
	// In a Comparison, these values replace the values of the base workload.
	pods, workers  int
	warmup, window time.Duration // the window is 0 if the number of tasks determines the duration

	taskLength time.Duration // how long each task runs; the mean in a wait workload
}

func (s *taskLoadSpec) isDispatch() bool { return s.dispatch.pods > 0 }

func waitSpec(name string, pods, workers int, meanLength time.Duration) taskLoadSpec {
	tasks := 0
	for at := range randomTasks(meanGap(pods*workers, meanLength), meanLength) {
		if at >= waitFor {
			break
		}
		tasks++
	}
	return taskLoadSpec{
		name: name, tasks: tasks, run: (*taskLoadRun).waits, raftClients: true,
		dispatch: dispatchSpec{pods: pods, workers: workers, warmup: 4 * time.Second, taskLength: meanLength},
	}
}

func busySpec(name string, tasks int, groups grouping) taskLoadSpec {
	return taskLoadSpec{
		name: name, tasks: tasks, run: (*taskLoadRun).busy, raftClients: true,
		groups: groups, latency: tcpproxy.Latency{Reply: 2 * time.Millisecond},
		dispatch: dispatchSpec{pods: 4, workers: 10, warmup: 5 * time.Second, window: 6 * time.Second, taskLength: 20 * time.Millisecond},
	}
}

func groupReadsSpec() taskLoadSpec {
	return taskLoadSpec{
		name: "group-reads", tasks: 1000, run: (*taskLoadRun).groupReads, redisOnly: true,
		groups:   grouping{name: "tenant", count: maxLoadTasks, limit: 1},
		dispatch: dispatchSpec{pods: 1, workers: 256, warmup: 2 * time.Second},
	}
}

// meanGap returns the mean time between arrivals that puts waitLoad on the workers.
func meanGap(workers int, meanLength time.Duration) time.Duration {
	return time.Duration(float64(meanLength) / (waitLoad * float64(workers)))
}

// randomTasks yields the arrival time and the length of each task in an endless series. Gaps and
// lengths are exponentially distributed with the given means.
func randomTasks(gap, length time.Duration) iter.Seq2[time.Duration, time.Duration] {
	return func(yield func(at, length time.Duration) bool) {
		random := rand.New(rand.NewPCG(1, 2)) // every run must get the same series
		draw := func(mean time.Duration) time.Duration { return time.Duration(random.ExpFloat64() * float64(mean)) }
		var at time.Duration
		for yield(at, draw(length)) {
			at += draw(gap)
		}
	}
}

// waits measures the time from submit to start of tasks with random arrivals and lengths.
func (r *taskLoadRun) waits(ctx context.Context) error {
	if err := r.startPods(ctx, r.w.Warmup); err != nil {
		return err
	}
	length := r.w.taskLoad().dispatch.taskLength
	n, _, err := r.submit(ctx, taskPhase{To: r.w.Tasks, Length: length, MeanGap: meanGap(r.workers(), length)})
	if err != nil {
		return err
	}
	ran, err := r.finish(ctx, n)
	if err != nil || len(ran) < n {
		return err // omitting the tasks that never started would improve the percentiles
	}
	waits := make([]time.Duration, len(ran))
	for i, x := range ran {
		waits[i] = time.Duration(x.start - x.fire)
	}
	setTaskDelays(r.measures, waits)
	setPercentile(r.measures, figure.TaskDelayP90, waits, 90)
	return nil
}

func (r *taskLoadRun) workers() int { return len(r.pods.procs) * r.w.Concurrency }

// busy measures the utilization of the workers while a backlog waits.
func (r *taskLoadRun) busy(ctx context.Context) error {
	spec := r.w.taskLoad()
	n, _, err := r.submit(ctx, taskPhase{To: r.w.Tasks, Batch: backlogBatch, Length: spec.dispatch.taskLength})
	if err != nil {
		return err
	}
	if err := r.startPods(ctx, r.w.Warmup); err != nil {
		return err
	}
	from := time.Now()
	window := span{From: from, To: from.Add(r.w.Window)}
	if err := wait(ctx, window.length()); err != nil {
		return err
	}
	ran, err := r.stopAndCheck(ctx)
	if err != nil {
		return err
	}
	r.measures[figure.TasksLeft] = float64(n - len(ran))
	r.measures[figure.WorkerUtilization] = utilization(ran, window, spec.groups.usable(r.workers()))
	if len(ran) == n {
		r.note("the backlog of %d tasks ran out, so the utilization is a lower bound; use more tasks", n)
	}
	return nil
}

// utilization returns the percentage of the window that the workers spent in handlers.
func utilization(records []record, window span, workers int) float64 {
	var worked int64
	for _, x := range records {
		worked += max(min(x.end, window.To.UnixNano())-max(x.start, window.From.UnixNano()), 0)
	}
	return 100 * float64(worked) / float64(window.length()) / float64(workers)
}

// groupReads measures Redis's range reads per task, first without groups and then with a group for
// each task.
func (r *taskLoadRun) groupReads(ctx context.Context) error {
	if err := r.startPods(ctx, r.w.Warmup); err != nil {
		return err
	}
	if err := r.measureRangeReads(ctx, figure.RangeReads, firstUngrouped); err != nil {
		return err
	}
	if err := r.measureRangeReads(ctx, figure.GroupedRangeReads, 0); err != nil {
		return err
	}
	_, err := r.finish(ctx, r.submitted)
	return err
}

// measureRangeReads runs tasks that are numbered from first, and records the range reads per task.
func (r *taskLoadRun) measureRangeReads(ctx context.Context, name figure.Measure, first int) error {
	before := r.submitted
	used, _, err := r.storeUsage(ctx, func() error {
		return r.runPhase(ctx, taskPhase{From: first, To: first + r.w.Tasks, Producers: 1, Pause: groupReadsPause})
	})
	if err != nil {
		return err
	}
	var reads int64
	for command, calls := range used.Commands {
		if strings.HasPrefix(command, "zrange") {
			reads += calls
		}
	}
	r.measures[name] = float64(reads) / float64(r.submitted-before)
	return nil
}
