package pod

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
)

// probation is how long a run must leave its pod alive before other runs stop waiting for it (R49).
const probation = time.Minute

// isolationRestRatio limits the time that a busy pod spends on the retries and snoozes of isolated tasks.
const isolationRestRatio = 4

// suspectRuns separates the runs that were present at repeated crashes.
type suspectRuns struct {
	jobs map[*heldJob]bool // jobs for which the pod has sent the claim of a suspect

	// alone is the turn of a last attempt, which is any attempt of a task after its third crash. It
	// keeps its worker, and no other turn begins.
	alone      *dispatch.Task
	draining   bool // alone waits for the other tasks to end
	aloneSince time.Duration
	restsUntil time.Duration // no retry or snooze is isolated earlier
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
	case s.draining && t.Stage() == dispatch.Held:
		if peer := pod.isolatingPeer(pod.jobOf(t).spec); peer != "" && peer < pod.session.id { // both began at once
			pod.lanes.Cancel(t)
			s.alone = nil
		} else if now.Mono-t.Since() >= probation || !pod.hasTasksOnProbation(now) {
			s.draining = false
			pod.lanes.Grant(t)
		}
	case !t.Stage().HasWorker(), now.Mono-t.Since() >= probation:
		s.alone = nil
		if pod.lanes.waiting() {
			s.restsUntil = now.Mono + isolationRestRatio*(now.Mono-s.aloneSince)
		}
	}
}

// rests reports whether a last attempt must wait because the previous isolation has delayed other
// tasks. A rerun does not wait, because only retries and snoozes can repeat without end.
func (s *suspectRuns) rests(spec *jobdef.Spec, run *step.Run, now time.Duration) bool {
	past := run.PastAttempts
	return now < s.restsUntil && needsIsolation(spec, run) && len(past) > 0 && past[len(past)-1].Kind != step.Lost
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
	for _, held := range pod.runs.byClaim {
		if held.turn != nil && now.Mono-held.turn.Since() < probation {
			return true
		}
	}
	return pod.lanes.Count(dispatch.Claiming) > 0
}

// isolate reports whether a turn cannot be claimed now because a last attempt needs the pod for
// itself. That attempt waits for the running tasks, and any other task returns to its lane.
func (pod *Pod) isolate(job *heldJob, run *step.Run, now clock.Reading) bool {
	switch s := &pod.suspects; {
	case s.alone == nil && needsIsolation(job.spec, run):
		s.alone = job.turn
		s.aloneSince = now.Mono
		s.draining = pod.hasTasksOnProbation(now)
		if !s.draining {
			return false
		}
		pod.lanes.Hold(job.turn)
	case s.alone == nil || s.alone == job.turn:
		return false
	default:
		pod.lanes.Cancel(job.turn)
	}
	return true
}

// reportSuspect names a suspect before it starts, because the pod may not live to report its end.
func (pod *Pod) reportSuspect(held *heldRun, now clock.Reading) {
	event := pod.runEvent(EventSuspect, held, now.Store)
	event.Err = fmt.Errorf("%d pods failed while they ran it", held.run.Takeovers)
	pod.host.Emit(event)
}
