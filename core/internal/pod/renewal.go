package pod

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
)

// nextRenewal returns the earliest renewal time of the job's claims, or clock.Never.
func (s *ownSession) nextRenewal(job *heldJob) clock.Micros {
	next := clock.Never
	for _, held := range job.runs {
		next = min(next, s.renewalTime(held))
	}
	return next
}

// renewalTime returns when a run's claim should be renewed (R8), which is normally half a TTL before it
// expires. A claim from an earlier session is renewed immediately. A run assigned by another pod is
// renewed within step.AcceptWithin, to confirm that this pod accepted it.
func (s *ownSession) renewalTime(held *heldRun) clock.Micros {
	switch {
	case held.lost || held.Finished():
		return clock.Never
	case s.id != "" && held.owner != s.id:
		return 0 // at once
	}
	t := held.renewedUntil - s.ttl/2
	if held.unaccepted {
		t = min(t, held.Run.At+step.AcceptWithin)
	}
	return t
}

// queueClaimRenewals queues a renewal for each of the job's claims that is due for one.
func (s *ownSession) queueClaimRenewals(job *heldJob, now clock.Reading) {
	for _, held := range job.runs {
		if now.Store >= s.renewalTime(held) && !job.hasEvent(step.EventClaimRenewed, held.Run.Claim) {
			job.events = append(job.events, step.Event{Type: step.EventClaimRenewed, Claim: held.Run.Claim})
		}
	}
}

// stopUnrenewedRuns cancels runs whose claims were not renewed in time, unless their disconnect
// policy lets them continue.
func (pod *Pod) stopUnrenewedRuns(now clock.Reading) {
	if now.Mono-pod.checkedAt < 250*time.Millisecond {
		return
	}
	pod.checkedAt = now.Mono
	margin := pod.session.ttl - pod.session.ttl/fleet.SessionMargin
	for _, held := range pod.runs {
		if now.Store > held.renewedUntil+margin && !held.survivesDisconnect() && !simswitch.BreakNoRenewal {
			pod.runner.Stop(&held.Call, fmt.Errorf("the run's claim could not be renewed in time: %w", errs.ErrSessionLost), now)
		}
	}
}
