package pod

import (
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/records"
)

// duties returns the background work that the pod needs for claiming and running jobs. The host adds
// the duties of other features.
func (p *Pod) duties(output *outputPublisher) []duty.Duty {
	all := []duty.Duty{
		{On: duty.EveryPod, Interval: records.MaintenancePoll, AtStart: true, Wake: p.controlChanged, Run: p.followControl},
		{On: duty.EveryPod, Interval: lineDiscovery, AtStart: true, Run: p.newReader().discoverLines},
		{On: duty.ClaimingPods, Interval: failedExpiryInterval, Run: p.newReader().expireFailed},
		{On: duty.EveryPod, Interval: outputInterval, Run: output.publishLongRuns},
		{On: duty.EveryPod, Interval: outputSweepInterval, Run: output.sweep},
	}
	if store, ok := p.store.(rollbackReporter); ok && p.opts.Adopt {
		all = append(all, p.rollbackDuty(store))
	}
	return append(all, p.host.Duties()...)
}

// DutyStatus returns the status from which a duty's rule decides. Any goroutine may call it.
func (p *Pod) DutyStatus() duty.Status {
	status := duty.Status{View: p.shared.view.Load()}
	status.Claiming = status.View != nil && !p.shared.notClaiming.Load()
	if session := p.SessionID(); p.fleet.sessions.Holds(session, p.clock.Now()) {
		status.Session = session
	}
	return status
}
