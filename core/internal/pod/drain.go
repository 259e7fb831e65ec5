package pod

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
)

// drain shuts the pod down gracefully. It announces a handoff time to the other pods and keeps
// claiming until that time. It then waits until all handlers have returned and their outcomes are
// stored. Handlers that exceed the drain timeout are cancelled, and their runs are recovered as if
// the pod had died.
func (pod *Pod) drain() error {
	pod.call(func(now clock.Reading) {
		pod.reportOrderedTasks(now)
		pod.drainState.at = pod.handoffTime(now.Store)
		pod.drainState.mono = now.Mono + (pod.drainState.at - now.Store).Duration()
		pod.publishStatus()
		pod.fleet.sessions.RequestHeartbeat()
	})

	done := func(now clock.Reading) bool { return pod.drainState.passed(now) && pod.idle() }
	if err := pod.waitFor(max(pod.opts.Drain, 0), done); err == nil || errors.Is(err, errs.ErrClosed) {
		return err
	}
	pod.call(func(now clock.Reading) {
		pod.drainState.at = now.Store
		pod.drainState.mono = now.Mono
		for _, held := range pod.runs.byClaim {
			held.mu.Lock()
			running := held.began && !held.done
			held.mu.Unlock()
			if running {
				pod.cancelled++
			}
			pod.stop(held, errs.ErrDrained, now)
		}
	})

	err := pod.waitFor(abandonAfter+3*time.Second, done)
	switch {
	case pod.cancelled > 0 && !errors.Is(err, errs.ErrClosed):
		return errs.ErrDrained
	case errors.Is(err, errBusy):
		return fmt.Errorf("the pod is stopping, but the store did not confirm that it saved the last run outcomes: %w", errs.ErrUncertain)
	}
	return err
}

// handoffTime returns the time at which the pod stops claiming if it starts to drain at now. This
// is the start of the first bucket that the other pods will prefetch after they learn of the drain.
func (pod *Pod) handoffTime(now clock.Micros) clock.Micros {
	if pod.opts.Drain < 0 {
		return now
	}
	if pod.alone() {
		return assign.BucketStart(assign.BucketOf(now) + 1)
	}
	// Buckets prefetched earlier still count on this pod.
	propagation := clock.FromDuration(fleet.HeartbeatInterval) + pod.shared.clampLead(&pod.shared.leads.most) + pod.keepMargin()
	return assign.BucketStart(assign.BucketOf(now+min(propagation, clock.FromDuration(pod.opts.Drain)/4)) + 1)
}

// alone reports whether no other pod is available to serve any of this pod's queues.
func (pod *Pod) alone() bool {
	if pod.fleet.view == nil {
		return true
	}
	other := func(p assign.Assignee) bool { return p.Session != pod.session.id && !p.Bypassed && p.ClaimsUntil == 0 }
	return !slices.ContainsFunc(pod.opts.Queues, func(q string) bool { return slices.ContainsFunc(pod.fleet.view.Pods[q], other) })
}

// abort cancels all runs immediately. It is called when the store has been closed.
func (pod *Pod) abort() {
	pod.call(func(now clock.Reading) {
		pod.drainState.at = now.Store
		pod.drainState.mono = now.Mono
		for _, held := range pod.runs.byClaim {
			pod.stop(held, errs.ErrSessionLost, now)
		}
	})
	// Handlers that take longer are abandoned.
	_ = pod.waitFor(abandonAfter, func(clock.Reading) bool { return pod.runs.busy == 0 })
}

// errBusy is returned by waitFor when its time limit expires.
var errBusy = errors.New("timed out while work was still in progress")

// waitFor polls done on the event loop until it returns true. It returns errBusy if limit expires
// first, and errs.ErrClosed if the store is closed.
func (pod *Pod) waitFor(limit time.Duration, done func(clock.Reading) bool) error {
	deadline := time.NewTimer(limit)
	defer deadline.Stop()
	for {
		finished := false
		pod.call(func(now clock.Reading) { finished = done(now) })
		if finished {
			return nil
		}
		t := time.NewTimer(20 * time.Millisecond)
		select {
		case <-deadline.C:
			t.Stop()
			return errBusy
		case err := <-pod.fatal:
			t.Stop()
			return err
		case <-t.C:
		}
	}
}

// idle reports whether the pod has no runs and no pending writes.
func (pod *Pod) idle() bool {
	if len(pod.runs.byClaim) > 0 || pod.commits.inFlight > 0 || pod.runs.busy > 0 {
		return false
	}
	for _, job := range pod.jobs.byKey {
		if job.change != nil || len(job.events) > 0 {
			return false
		}
	}
	return true
}

// A drainDeadline is the time at which a draining pod stops claiming.
type drainDeadline struct {
	at   clock.Micros  // 0 if the pod is not draining
	mono time.Duration // the same deadline in monotonic time, in case the store's clock steps back
}

// passed reports whether the pod is draining and has stopped claiming.
func (d *drainDeadline) passed(now clock.Reading) bool {
	reached := now.Store >= d.at || now.Mono >= d.mono
	return d.at != 0 && reached
}

// claimsAt reports whether the pod will still be claiming at time t.
func (d *drainDeadline) claimsAt(t clock.Micros) bool { return d.at == 0 || t < d.at }
