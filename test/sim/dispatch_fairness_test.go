//go:build belfrysim

package sim

import (
	"slices"
	"time"
)

// A task is overdue when it has waited this much longer than the progress bound.
const (
	laneGrace = 3 * time.Second // the task may be in the round of a slower pod
	jobGrace  = time.Second
)

// shortBurst is how long due jobs may take every free worker.
const shortBurst = 250 * time.Millisecond

// allowedPasses returns how often the pod may prefer one lane, or jobs, to an overdue task.
func (p *modelPod) allowedPasses() int { return 2*p.workers + 4 }

func (m *dispatchModel) isOverdue(since time.Time, grace time.Duration) bool {
	return !since.IsZero() && time.Since(since) > grace+m.progressBound(since)
}

// checkFairness checks that the lane of a starting task does not get turn after turn, while another
// lane of its queue with at least its priority gets none. Tasks without a group alternate with a
// round through the groups, so each start of a group allows them one more turn.
func (m *dispatchModel) checkFairness(starting *modelTask, p *modelPod) {
	for _, t := range m.open {
		wait := &t.waits[p.index]
		wait.jobsInARow = 0
		wait.jobsSince = time.Time{}
		grace := laneGrace
		if slices.Contains(t.failedOn, p.name) {
			grace += retryAvoidance
		}
		if t.lane == starting.lane || t.Queue != starting.Queue || t.Priority < starting.Priority || !m.isOverdue(wait.turnSince, grace) {
			continue
		}
		if wait.passedBy == nil {
			wait.passedBy = map[*modelLane]int{}
		}
		wait.passedBy[starting.lane]++
		for other, passes := range wait.passedBy {
			if other.template.Group == "" && starting.Group != "" && t.Group != "" {
				wait.passedBy[other] = max(0, passes-1)
			}
		}
		if wait.passedBy[starting.lane] == p.allowedPasses()+1 {
			m.violate("fairness", t, "has had no turn since %s, while %s started over %d tasks of %s; %s",
				m.stamp(wait.turnSince), p.name, p.allowedPasses(), starting.lane.name, m.describeLoad())
		}
	}
}

// checkJobFairness checks at the start of a job that a burst of jobs shares the pod's workers with
// tasks of a higher priority.
func (m *dispatchModel) checkJobFairness(p *modelPod) {
	if !p.serving { // a draining pod starts its last jobs, but no tasks
		return
	}
	for _, t := range m.open {
		wait := &t.waits[p.index]
		if t.Priority <= burstPriority || !m.isOverdue(wait.since, jobGrace) || p.tasks.running > 0 || m.mayHaveRate(t.Queue) {
			continue
		}
		if wait.jobsSince.IsZero() {
			wait.jobsSince = time.Now()
		}
		if time.Since(wait.jobsSince) < shortBurst {
			continue
		}
		wait.jobsInARow++
		if wait.jobsInARow == p.allowedPasses()+1 {
			m.violate("job-fairness", t, "has waited since %s, while %s started over %d jobs of a lower priority and ran no task",
				m.stamp(wait.since), p.name, p.allowedPasses())
		}
	}
}
