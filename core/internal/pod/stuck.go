package pod

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/lazymap"
)

const (
	// abandonAfter is how long the pod waits for a cancelled handler to return. It then records the
	// outcome, and the handler counts as stuck (R48).
	abandonAfter = 5 * time.Second

	// lingerAfter is when heartbeats start to list a cancelled handler, so that the other pods know
	// of it before its run can be retried.
	lingerAfter = time.Second

	cancelledCheckInterval = 100 * time.Millisecond
)

// checkCancelledHandlers abandons the handlers that have ignored their cancellation for abandonAfter,
// and counts those that have not returned.
func (pod *Pod) checkCancelledHandlers(now clock.Reading) {
	runs := &pod.runs
	if len(runs.cancelled) == 0 || now.Mono-runs.cancelledChecked < cancelledCheckInterval {
		return
	}
	runs.cancelledChecked = now.Mono

	var stuck fleet.Stuck
	var kept, newlyStuck []*heldRun
	for _, held := range runs.cancelled {
		held.mu.Lock()
		returned := held.done
		abandons := !returned && !held.abandoned && now.Mono-held.cancelledAt >= abandonAfter
		held.abandoned = held.abandoned || abandons
		held.mu.Unlock()
		if returned {
			continue
		}
		kept = append(kept, held)
		held.countIn(&stuck, now.Mono)
		if abandons {
			newlyStuck = append(newlyStuck, held)
		}
	}
	runs.cancelled = kept
	runs.stuck.Store(&stuck)
	pod.admission.SetStuck(&stuck)

	for _, held := range newlyStuck {
		cause := context.Cause(held.ctx)
		c := held.completion(&Failure{Err: cause, Text: cause.Error()}, now.Store)
		c.Started = held.started
		pod.queueCompletion(held, c.event(), now)
	}
	pod.reportStuck(newlyStuck, now)
}

// countIn adds a cancelled handler that has not returned to the counts.
func (held *heldRun) countIn(stuck *fleet.Stuck, now time.Duration) {
	if now-held.cancelledAt >= lingerAfter {
		stuck.Jobs = stuck.Jobs.Add(held.spec.ID)
		if held.spec.Group != "" {
			stuck.Groups = stuck.Groups.Add(held.spec.Group)
		}
	}
	if !held.abandoned {
		return
	}
	stuck.Handlers++
	if queue := held.spec.QueueName(); held.spec.IsTask() {
		stuck.Tasks = lazymap.Set(stuck.Tasks, queue, stuck.Tasks[queue]+1)
	}
}
