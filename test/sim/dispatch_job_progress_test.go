//go:build belfrysim

package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	// sweepInterval is how long a pod may take to find a job that it has not prefetched (R14).
	sweepInterval = 300 * time.Millisecond

	// takeoverTime is how long the job of a full pod may take to pass to another pod. The pods divide
	// the overdue jobs anew each second (R13).
	takeoverTime = time.Second

	// maxClaimLead is how long before its fire time a run can be claimed, and so be lost in a crash.
	maxClaimLead = 500 * time.Millisecond
)

// checkJobProgress updates the waits of all jobs, and checks that none waits beside a free worker.
func (m *dispatchModel) checkJobProgress() {
	now := time.Now()
	for _, p := range m.live {
		switch {
		case !p.serving || p.all.used(now) >= p.workers:
			p.freeSince = time.Time{}
		case p.freeSince.IsZero():
			p.freeSince = now
		}
		if m.mayKeepAfterJobMiss(p, now) {
			p.keptAt = now
		}
	}
	for _, j := range m.jobs {
		switch {
		case !m.jobIsReady(j, now):
			j.readySince = time.Time{}
		case j.readySince.IsZero():
			j.readySince = now
		default:
			m.checkJobWait(j, now)
		}
	}
}

// jobIsReady reports whether any pod with a free worker must be willing to start a run of the job.
func (m *dispatchModel) jobIsReady(j *modelJob, now time.Time) bool {
	if now.Before(j.due) || now.Before(m.blockedUntil) {
		return false
	}
	_, held := m.holds[core.DefaultQueue]
	overlaps := j.running > 0 && j.Overlap == core.OverlapSkip
	groupIsFull := j.Group != "" && j.lane.slots.used(now) >= j.GroupLimit
	return !held && !overlaps && !groupIsFull
}

// checkJobWait checks the wait of a job beside each pod that has a free worker.
func (m *dispatchModel) checkJobWait(j *modelJob, now time.Time) {
	for _, p := range m.live {
		if p.freeSince.IsZero() {
			continue
		}
		since := explain.Later(j.readySince, p.freeSince)
		if j.Group == "" {
			since = explain.Later(since, p.keptAt)
		}
		idle, bound := now.Sub(since), m.jobBound(j, since)
		m.longestJobIdle = max(m.longestJobIdle, idle)
		if idle > bound && !m.reported["job-progress"] {
			m.report("job-progress", j.lane, fmt.Sprintf("%s (due at %s) has waited for %v beside a free worker of %s, and the bound is %v; %s",
				j.ID, m.stamp(j.due), idle.Round(time.Millisecond), p.name, bound.Round(time.Millisecond), m.describeLoad()))
		}
	}
}

// jobBound returns how long a job may wait beside a free worker, if the wait began at since.
func (m *dispatchModel) jobBound(j *modelJob, since time.Time) time.Duration {
	bound := m.startBound(since) + sweepInterval
	wasFull := func(p *modelPod) bool {
		return p.serving && (p.freeSince.IsZero() || p.freeSince.After(since) || p.keptAt.After(since))
	}
	if !slices.ContainsFunc(m.live, wasFull) {
		return bound
	}
	if j.Group != "" { // the full pod may have the slot (R40)
		bound += keptSlotTime
	}
	return bound + takeoverTime
}
