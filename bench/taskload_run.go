package bench

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/percentile"
)

// A taskLoadRun is one run of a named task workload. Its pods can submit tasks from the beginning,
// but run none before startPods, unless the workload is eager.
type taskLoadRun struct {
	*run

	pods      *fleet // the processes that run tasks; the run's other processes are Raft members or the producer
	producer  *proc  // the first pod, or a separate process in a dispatch workload
	submitted int    // tasks that the producer has stored
	measures  figure.Measures
}

func runTaskLoad(ctx context.Context, c Config, w Workload) (Result, error) {
	spec, maxMembers := w.taskLoad(), MaxPods
	if spec.eager {
		maxMembers = w.Pods // a further member would run tasks too
	}
	members, err := raftMembers(c.Address, maxMembers)
	if err != nil {
		return Result{}, err
	}
	if c.Address == "raft" {
		members, c.Address = w.Pods, fmt.Sprint("raft:", w.Pods)
	}
	if spec.belfryOnly() && c.Peer != nil {
		return Result{}, fmt.Errorf("the %s workload runs only on belfry; choose another workload", spec.name)
	}
	if spec.redisOnly && !isRedis(c.Address) {
		return Result{}, fmt.Errorf("the %s workload runs only on Redis; choose another workload", spec.name)
	}
	firstPod := 0
	if spec.raftClients {
		firstPod = members
	}
	r := &taskLoadRun{run: newRun(c, w), measures: figure.Measures{}}
	r.w.Tasks = w.Tasks
	r.w.TaskLoad = w.TaskLoad
	r.w.Pods = max(members, firstPod+w.Pods)
	// Hundreds of processes would starve a store on the same machine, so metered pods share one.
	for n := 1; spec.metered && n < w.Pods; n++ {
		r.guests = append(r.guests, firstPod+n)
	}
	producer := firstPod
	if spec.isDispatch() {
		producer = r.w.Pods - len(r.guests)
		r.w.Pods++
	}

	limit := r.maxLifetime()
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the workload exceeded its time limit of %v", limit))
	defer cancel()
	return r.withCluster(ctx, func(ctx context.Context) (Result, error) {
		if err := r.checkSupport(); err != nil {
			return Result{}, err
		}
		r.producer = r.fleet.procs[producer]
		r.pods = r.fleet
		if !spec.eager {
			r.pods = &fleet{procs: r.fleet.procs[firstPod : firstPod+w.Pods-len(r.guests)]}
		}
		if err := spec.run(r, ctx); err != nil {
			return Result{}, err
		}
		facts, err := r.facts(ctx)
		return Result{Measures: r.measures, Facts: facts, Notes: r.problems}, err
	})
}

// checkSupport returns an error if the backend or the pods' program cannot run the workload.
func (r *taskLoadRun) checkSupport() error {
	spec, ready := r.w.taskLoad(), r.ready[0]
	if s, shared := r.target.(*sharedTarget); shared && (!spec.eager || !isMemory(s.url)) {
		return fmt.Errorf(`the %s workload does not support this backend; use Redis, etcd or "raft:3"`, spec.name)
	}
	if !spec.eager && !ready.Deferred || !ready.Tasks || spec.isDispatch() && !ready.Dispatch || spec.metered && !ready.CPU {
		return fmt.Errorf("the program that runs the pods has no %s workload; use a newer build", spec.name)
	}
	return nil
}

func (r *taskLoadRun) note(format string, args ...any) {
	r.problems = append(r.problems, r.w.TaskLoad+": "+fmt.Sprintf(format, args...))
}

// client returns an API client in the benchmark's own process.
func (r *taskLoadRun) client() (*core.Scheduler, error) {
	return core.New(r.store, &core.Options{Name: "bench", Logger: slog.New(slog.DiscardHandler)})
}

// startPods lets the pods run tasks, and then waits for the given warm-up time.
func (r *taskLoadRun) startPods(ctx context.Context, warmup time.Duration) error {
	if _, err := r.pods.callAll(ctx, func(int) request { return request{Begin: true} }); err != nil {
		return err
	}
	return wait(ctx, warmup)
}

// submit makes the producer submit a phase, by default within the workload's timeout. It returns
// the number of stored tasks and the period of the calls.
func (r *taskLoadRun) submit(ctx context.Context, phase taskPhase) (int, span, error) {
	r.Progress("submitting %d tasks", phase.size())
	if phase.Within == 0 {
		phase.Within = r.w.TaskTimeout
	}
	a, err := r.producer.call(ctx, request{Submit: &phase})
	if err != nil {
		return 0, span{}, err
	}
	stored := a.Accepted - r.submitted
	r.submitted = a.Accepted
	return stored, a.Submitted, r.checkSubmitted(stored, phase)
}

// runPhase submits a phase, and waits up to the timeout for its tasks to run.
func (r *taskLoadRun) runPhase(ctx context.Context, phase taskPhase) error {
	if _, _, err := r.submit(ctx, phase); err != nil {
		return err
	}
	return r.pods.awaitExecutions(ctx, r.submitted, time.Now().Add(r.w.TaskTimeout))
}

// checkSubmitted adds a note if a phase ended early, and returns an error if it stored no task.
func (r *taskLoadRun) checkSubmitted(stored int, phase taskPhase) error {
	if stored == 0 {
		return fmt.Errorf("no task was submitted within %v; use a longer timeout", phase.Within)
	}
	if stored < phase.size() {
		r.note("only %d of %d tasks were submitted within %v", stored, phase.size(), phase.Within)
	}
	return nil
}

// finish waits up to the timeout for the submitted tasks to run, and stops the pods. It returns the
// first execution of each task, ordered by start time.
func (r *taskLoadRun) finish(ctx context.Context, submitted int) ([]record, error) {
	deadline := time.Now().Add(r.w.TaskTimeout)
	if err := r.pods.awaitExecutions(ctx, submitted, deadline); err != nil {
		return nil, err
	}
	timedOut := time.Now().After(deadline)
	first, err := r.stopAndCheck(ctx)
	if err != nil {
		return nil, err
	}
	if left := max(submitted-len(first), 0); timedOut && left > 0 {
		r.measures[figure.TasksLeft] = float64(left)
		r.note("%d of %d tasks had not run after %v", left, submitted, r.w.TaskTimeout)
	} else {
		r.measures[figure.Missing] = float64(left)
	}
	return first, nil
}

// stopAndCheck stops the pods, counts duplicate executions and checks the limits and the order of
// the groups. It returns the first execution of each task, ordered by start time.
func (r *taskLoadRun) stopAndCheck(ctx context.Context) ([]record, error) {
	if err := r.stopPods(ctx, r.pods); err != nil {
		return nil, err
	}
	records, err := r.pods.taskRecords(r.dir)
	if err != nil {
		return nil, err
	}
	first := firstExecutions(records)
	r.measures[figure.Executions], r.measures[figure.Duplicates] = float64(len(records)), float64(len(records)-len(first))
	return first, r.w.taskLoad().groups.check(first)
}

// firstExecutions returns the earliest record of each task or fire time, ordered by start time.
func firstExecutions(records []record) []record {
	sorted := slices.SortedFunc(slices.Values(records), func(a, b record) int { return cmp.Compare(a.start, b.start) })
	seen := make(map[[2]int64]bool, len(records))
	return slices.DeleteFunc(sorted, func(x record) bool {
		key := [2]int64{int64(x.job), x.fire}
		again := seen[key]
		seen[key] = true
		return again
	})
}

// setRate sets a measure to n per second of the period, unless the period is empty.
func setRate(m figure.Measures, name figure.Measure, n int, period span) {
	if period.length() > 0 {
		m[name] = float64(n) / period.length().Seconds()
	}
}

// setPercentile sets a measure to a percentile of the delays, unless there are none.
func setPercentile(m figure.Measures, name figure.Measure, delays []time.Duration, percent int) {
	if len(delays) > 0 {
		m[name] = millis(max(percentile.Of(delays, percent), 0))
	}
}

// setTaskDelays sets the percentiles of the time from submit to start.
func setTaskDelays(m figure.Measures, delays []time.Duration) {
	setPercentile(m, figure.TaskDelayP50, delays, 50)
	setPercentile(m, figure.TaskDelayP99, delays, 99)
}
