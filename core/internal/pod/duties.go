package pod

import (
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/records"
)

// duties returns the background work that the pod needs for claiming and running jobs. The host
// adds the duties of other features.
func (pod *Pod) duties(output *outputPublisher) []duty.Duty {
	all := []duty.Duty{
		{On: duty.EveryPod, Interval: records.MaintenancePoll, AtStart: true, Wake: pod.controlChanged, Run: pod.followControl},
		{On: duty.ClaimingPods, Interval: expiryInterval, Run: pod.newReader().expireFinished},
		{On: duty.ClaimingPods, Interval: groupExpiryInterval, Run: pod.groups.expire},
		{On: duty.ClaimingPods, Interval: failedExpiryInterval, Run: pod.newReader().expireFailed},
		{On: duty.EveryPod, Interval: outputInterval, Run: output.publishLongRuns},
		{On: duty.EveryPod, Interval: outputSweepInterval, Run: output.sweep},
	}
	if store, ok := pod.store.(rollbackReporter); ok && pod.opts.Adopt {
		all = append(all, pod.rollbackDuty(store))
	}
	return append(all, pod.host.Duties()...)
}

// DutyStatus returns the status from which a duty's rule decides. Any goroutine may call it.
func (pod *Pod) DutyStatus() duty.Status {
	status := duty.Status{View: pod.shared.view.Load()}
	status.Claiming = status.View != nil && !pod.shared.notClaiming.Load()
	if session := pod.SessionID(); pod.fleet.sessions.Holds(session, pod.clock.Now()) {
		status.Session = session
	}
	return status
}
