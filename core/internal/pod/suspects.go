package pod

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
)

// probation is how long a run must leave its pod alive before other runs stop waiting for it (R49).
const probation = time.Minute

// suspectRuns separates the runs that were present at repeated crashes.
type suspectRuns struct {
	jobs map[*heldJob]bool // jobs for which the pod has sent the claim of a suspect

	// alone is the turn of a task's last attempt. It keeps its worker, and no other turn begins.
	alone *turn
}

// noteClaims is called with the runs that a change claims.
func (s *suspectRuns) noteClaims(job *heldJob, claims []step.Run) {
	for i := range claims {
		if claims[i].Suspect() {
			s.jobs = lazymap.Set(s.jobs, job, true)
		}
	}
}

// claimedSuspects returns the job's suspects that this pod is claiming or holds.
func (job *heldJob) claimedSuspects() (runs []step.Run) {
	if job.change != nil {
		runs = append(runs, job.change.effects.Start...)
	}
	for _, held := range job.runs {
		runs = append(runs, held.run)
	}
	return slices.DeleteFunc(runs, func(run step.Run) bool { return !run.Suspect() })
}

// excludes reports whether a waiting run is a suspect that must not join the pod's other suspects.
func (s *suspectRuns) excludes(run *step.Run, now clock.Micros) bool {
	if !run.Suspect() {
		return false
	}
	for job := range s.jobs {
		for _, other := range job.claimedSuspects() {
			if run.LastChance() || other.LastChance() || (now-other.At).Duration() < probation {
				return true
			}
		}
	}
	return false
}

// checkSuspects forgets the suspects that have ended, and continues or ends the isolation of a task.
func (pod *Pod) checkSuspects(now clock.Reading) {
	s := &pod.suspects
	for job := range s.jobs {
		if len(job.claimedSuspects()) == 0 {
			delete(s.jobs, job)
			pod.lanes.aside.checkAt = 0
		}
	}

	switch t := s.alone; {
	case t == nil:
	case t.stage == stageIsolating:
		if peer := pod.isolatingPeer(t.job.spec); peer != "" && peer < pod.session.id { // both began at once
			pod.cancelTurn(t, now)
			s.alone = nil
		} else if now.Mono-t.since >= probation || !pod.hasTasksOnProbation(now) {
			pod.lanes.queueClaim(t, now.Mono)
		}
	case t.stage.waiting(), t.stage == stageAside, t.stage == stageEnded, now.Mono-t.since >= probation:
		s.alone = nil
	}
}

// isolatingPeer returns the lowest session of the other pods that could run a task but are isolating
// a last attempt, or "" if there is none.
func (pod *Pod) isolatingPeer(spec *jobdef.Spec) (lowest string) {
	class := classOf(spec)
	for peer := range pod.fleet.view.Takers(class.queue, class.handler) {
		if peer.Status.Isolating && peer.ID != pod.session.id {
			lowest = min(cmp.Or(lowest, peer.ID), peer.ID)
		}
	}
	return lowest
}

// awaitsOtherIsolation reports whether a task's last attempt must wait for another pod. Without this
// wait, every pod that sees the overdue task would stop its other tasks.
func (pod *Pod) awaitsOtherIsolation(spec *jobdef.Spec, run *step.Run) bool {
	return needsIsolation(spec, run) && pod.suspects.alone == nil && pod.isolatingPeer(spec) != ""
}

func needsIsolation(spec *jobdef.Spec, run *step.Run) bool {
	return run.LastChance() && spec.WaitsInLane()
}

// hasTasksOnProbation reports whether a task other than suspectRuns.alone has started recently or is
// about to start.
func (pod *Pod) hasTasksOnProbation(now clock.Reading) bool {
	for _, t := range pod.lanes.turns {
		if t.stage == stageClaiming || t.stage == stageRunning && now.Mono-t.since < probation {
			return true
		}
	}
	return false
}

// isolate reports whether a turn cannot be claimed now because a last attempt needs the pod for
// itself. That attempt waits for the running tasks, and any other task returns to its lane.
func (pod *Pod) isolate(t *turn, run *step.Run, now clock.Reading) bool {
	switch alone := pod.suspects.alone; {
	case alone == nil && needsIsolation(t.job.spec, run):
		pod.suspects.alone = t
		if !pod.hasTasksOnProbation(now) {
			return false
		}
		pod.lanes.setStage(t, stageIsolating, now.Mono)
	case alone == nil || alone == t:
		return false
	default:
		pod.cancelTurn(t, now)
	}
	return true
}

// reportSuspect names a suspect before it starts, because the pod may not live to report its end.
func (pod *Pod) reportSuspect(held *heldRun, now clock.Reading) {
	event := pod.runEvent(EventSuspect, held, now.Store)
	event.Err = fmt.Errorf("%d pods failed while they ran it", held.run.Takeovers)
	pod.host.Emit(event)
}
