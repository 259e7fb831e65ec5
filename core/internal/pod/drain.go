package pod

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/runner"
	"github.com/belfry-io/belfry/internal/base/shutdown"
)

// drain shuts the pod down gracefully. It announces a handoff time to the other pods and keeps
// claiming until that time. It then waits until all handlers have returned and their outcomes are
// stored. Handlers that exceed the drain timeout are cancelled, and their runs are recovered as if
// the pod had died. An extendable shutdown first finishes the runs that would then be lost.
func (pod *Pod) drain(deadlines *shutdown.Deadlines) error {
	pod.loop.Call(func(now clock.Reading) {
		pod.session.drain.at = pod.handoffTime(now.Store)
		pod.session.drain.mono = now.Mono + (pod.session.drain.at - now.Store).Duration()
	})

	stored := func(now clock.Reading) bool { return pod.session.drain.passed(now) && pod.allStored() }
	idle := func(now clock.Reading) bool { return stored(now) && pod.runner.Idle() }
	if err := pod.waitFor(deadlines.Handlers.Left(), idle); err == nil || errors.Is(err, errs.ErrClosed) {
		return err
	}
	if deadlines.MayExtend() {
		err := pod.finishUnrepeatable()
		deadlines.Extend()
		if err != nil {
			return err
		}
	}

	cancelled := pod.stopAll(errs.ErrDrained)
	err := pod.waitFor(deadlines.Outcomes.Left(), func(now clock.Reading) bool { return stored(now) && pod.runner.OnlyStuck() })
	if errors.Is(err, errs.ErrClosed) {
		return err
	}
	if err != nil {
		err = fmt.Errorf("the pod is stopping, but the store did not confirm that it saved the last run outcomes: %w", errs.ErrUncertain)
	}
	switch {
	case cancelled+pod.runner.Stuck().Handlers == 0:
		return err
	case err == nil:
		return errs.ErrDrained
	}
	return fmt.Errorf("%w; %w", errs.ErrDrained, err)
}

// finishUnrepeatable waits, without a time limit, for the runs that no other pod would repeat.
func (pod *Pod) finishUnrepeatable() error {
	const (
		reminder = 10 * time.Minute
		maxNamed = 10
	)
	for {
		var jobs []string
		pod.loop.Call(func(clock.Reading) { jobs = pod.unrepeatableJobs() })
		if len(jobs) == 0 {
			return nil
		}
		if log := pod.opts.Logger; log != nil {
			log.Warn("waiting for runs that cannot be repeated; to stop sooner, cancel them with \"belfry job cancel\" or send a second signal",
				slog.String("pod", pod.opts.Name), slog.Int("runs", len(jobs)), slog.Any("jobs", jobs[:min(len(jobs), maxNamed)]))
		}
		err := pod.waitFor(reminder, func(clock.Reading) bool { return len(pod.unrepeatableJobs()) == 0 })
		if !errors.Is(err, errBusy) {
			return err
		}
	}
}

// unrepeatableJobs returns the job of each running handler whose run would be lost if it were cancelled.
func (pod *Pod) unrepeatableJobs() (jobs []string) {
	for _, held := range pod.runs {
		if spec := cmp.Or(held.job.Spec, held.Spec); held.Running() && !spec.Reruns() {
			jobs = append(jobs, held.Spec.ID)
		}
	}
	slices.Sort(jobs)
	return jobs
}

// abandonRuns cancels all runs after the store was closed, and waits briefly for their handlers.
func (pod *Pod) abandonRuns(deadlines *shutdown.Deadlines) {
	pod.stopAll(errs.ErrSessionLost)
	limit := min(runner.AbandonAfter, deadlines.Outcomes.Left())
	_ = pod.waitFor(limit, func(clock.Reading) bool { return pod.runner.Idle() })
}

// handoffTime returns the time at which the pod stops claiming if it starts to drain at now. This
// is the start of the first bucket that the other pods will prefetch after they learn of the drain.
func (pod *Pod) handoffTime(now clock.Micros) clock.Micros {
	if pod.opts.Drain < 0 || pod.newerStore.Err() != nil {
		return now
	}
	if pod.fleet.alone(pod.session.id, pod.opts.Queues) {
		return assign.BucketStart(assign.BucketOf(now) + 1)
	}
	// Buckets prefetched earlier still count on this pod.
	propagation := clock.FromDuration(fleet.HeartbeatInterval) + pod.finder.LongestLead() + pod.holder.keepMargin()
	return assign.BucketStart(assign.BucketOf(now+min(propagation, clock.FromDuration(pod.opts.Drain)/4)) + 1)
}

// stopAll ends the claims at once and cancels all runs. It returns the number of handlers that were running.
func (pod *Pod) stopAll(cause error) (cancelled int) {
	pod.loop.Call(func(now clock.Reading) {
		pod.session.drain = drainDeadline{at: now.Store, mono: now.Mono}
		for _, held := range pod.runs {
			if held.hasStarted() && !held.Finished() {
				cancelled++
			}
			pod.runner.Stop(&held.Call, cause, now)
		}
	})
	return cancelled
}

// errBusy is returned by waitFor when its time limit expires.
var errBusy = errors.New("timed out while work was still in progress")

// waitFor polls done on the event loop until it returns true. It returns errBusy if limit expires
// first, and errs.ErrClosed if the store is closed.
func (pod *Pod) waitFor(limit time.Duration, done func(clock.Reading) bool) error {
	deadline := time.After(limit)
	for {
		finished := false
		pod.loop.Call(func(now clock.Reading) { finished = done(now) })
		if finished {
			return nil
		}
		select {
		case <-deadline:
			return errBusy
		case err := <-pod.fatal:
			return err
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// allStored reports whether the pod has no runs and no pending writes.
func (pod *Pod) allStored() bool {
	if len(pod.runs) > 0 || pod.commits.inFlight > 0 {
		return false
	}
	for _, job := range pod.jobs {
		if job.change != nil || len(job.events) > 0 {
			return false
		}
	}
	return true
}
