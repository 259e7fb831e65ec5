package core

// duties returns the background work that the pod needs for claiming and running jobs. The host adds
// the duties of other features.
func (p *pod) duties(output *outputPublisher) []duty {
	all := []duty{
		{On: everyPodRule, Interval: controlPoll, AtStart: true, Wake: p.controlChanged, Run: p.followControl},
		{On: everyPodRule, Interval: lineDiscovery, AtStart: true, Run: p.newReader().discoverLines},
		{On: claimingPods, Interval: failedExpiryInterval, Run: p.newReader().expireFailed},
		{On: everyPodRule, Interval: outputInterval, Run: output.publishLongRuns},
		{On: everyPodRule, Interval: outputSweepInterval, Run: output.sweep},
	}
	if store, ok := p.store.(RollbackReporter); ok && p.opts.Adopt {
		all = append(all, p.rollbackDuty(store))
	}
	return append(all, p.host.Duties()...)
}

// dutyStatus returns the status from which a duty's rule decides. Any goroutine may call it.
func (p *pod) dutyStatus() dutyStatus {
	status := dutyStatus{View: p.shared.view.Load()}
	status.Claiming = status.View != nil && !p.shared.notClaiming.Load()
	if session := p.sessionID(); p.fleet.sessions.holds(session, p.clock.now()) {
		status.Session = session
	}
	return status
}
