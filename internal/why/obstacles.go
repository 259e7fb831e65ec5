package why

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// This file only puts obstacles into words. [health.Judge.Obstacles] decides which of them apply.

func (f *Facts) judge() *health.Judge {
	return &health.Judge{Now: f.now, Pods: f.pods, Overrides: f.overrides}
}

func (f *Facts) work() *health.Waiting {
	return &health.Waiting{Job: &f.job, Run: f.run, Group: f.group, BehindTask: f.inFront != ""}
}

func (f *Facts) obstacles() []health.Obstacle { return f.judge().Obstacles(f.work()) }

// mainObstacle returns the obstacle for the line "waits", or the zero value. It passes over missing
// pods and workers, which have lines of their own.
func (f *Facts) mainObstacle() health.Obstacle {
	for _, o := range f.obstacles() {
		if o.Kind != health.ObstacleUnserved && o.Kind != health.ObstacleNoWorker {
			return o
		}
	}
	return health.Obstacle{}
}

// waitsFor completes a sentence that begins "the run waits".
func (f *Facts) waitsFor(o health.Obstacle) string {
	switch o.Kind {
	case health.ObstacleUnserved, health.ObstacleJoinWindow:
		return o.String()
	case health.ObstacleMigration:
		return explain.MigrationWait
	case health.ObstacleHold:
		return "for the end of the hold"
	case health.ObstacleBackpressure:
		return o.Limit
	case health.ObstacleBlockingRun:
		return fmt.Sprintf("for the run of %s (%s) to end", explain.Instant(o.Run.Fire), describeRun(o.Run))
	case health.ObstacleTaskInFront:
		return fmt.Sprintf("for the earlier ordered tasks in group %s; the first is %s", f.job.Group, f.inFront)
	case health.ObstacleSuspect:
		return "for its turn among the suspects: several pods died while they ran it, so it starts apart from other such runs"
	case health.ObstacleGroupRate:
		return fmt.Sprintf("for the rate limit of group %s (%s); starts in the current window: %d; waiting runs: at least %d",
			f.group.Name, f.work().GroupRate(), f.group.Starts, max(f.group.Waiting, 1))
	case health.ObstacleQueueRate:
		queue := cmp.Or(f.job.Queue, core.DefaultQueue)
		return fmt.Sprintf("for its turn under the rate of queue %s (%s)", queue, f.judge().QueueRate(queue))
	case health.ObstacleGroupSlot:
		return fmt.Sprintf("for a slot in concurrency group %s; %s", f.group.Name, f.slotHolders())
	case health.ObstacleNoWorker:
		return "for a worker; " + f.fullPods(o)
	}
	return "for a pod to claim it"
}

// explainUndecided explains a fire time that no pod has claimed or skipped.
func (f *Facts) explainUndecided(e *Explanation) {
	o := f.mainObstacle()
	switch late := f.now.Sub(f.due); {
	case late < 0:
		e.Verdict = verdictNotYet
		e.add("not yet", "due in %v", explain.Round(-late))
		return
	case !o.Exists():
		e.Verdict = verdictOverdue
		e.add("overdue", "no pod has claimed this fire time for %v", explain.Round(late))
	default:
		e.Verdict = verdictWaits
		if o.Kind == health.ObstacleMigration || o.Kind == health.ObstacleHold {
			e.Verdict = verdictHeld
		}
		e.add("waits", "%s%s", f.waitsFor(o), f.policyAfter(o))
	}
	f.explainWorkers(e, o)
}

// policyAfter names the policy that applies to an unclaimed fire time once the obstacle is gone.
func (f *Facts) policyAfter(o health.Obstacle) string {
	switch o.Kind { //nolint:exhaustive // no policy follows the other kinds
	case health.ObstacleHold, health.ObstacleBackpressure:
		return "; the misfire policy then applies to this fire time"
	case health.ObstacleBlockingRun:
		return fmt.Sprintf("; the overlap policy (%s) then applies to this fire time", f.job.Overlap)
	}
	return ""
}

// explainWait explains a run that has not started.
func (f *Facts) explainWait(e *Explanation) {
	r := f.run
	if r.Attempt > 1 && !explain.IsSnoozed(r) {
		e.add("retry", "attempt %d follows an attempt that did not succeed", r.Attempt)
	}
	if r.At.After(f.now) {
		e.add("waits", "until %s (%v from now)", explain.UTC(r.At), explain.Round(r.At.Sub(f.now)))
		return
	}

	o := f.mainObstacle()
	switch o.Kind { //nolint:exhaustive // the other kinds share one wording
	case health.ObstacleBlockingRun:
		e.add("waits", "%s; this run is number %d in the queue", f.waitsFor(o), f.queuePosition())
	case health.ObstacleBackpressure, health.ObstacleQueueRate:
		e.add("waits", "%s", f.waitsFor(o))
	default:
		e.add("waits", "since %s %s", explain.UTC(r.At), f.waitsFor(o))
	}
	f.explainWorkers(e, o)
}

// explainWorkers says why the pods have no worker for the job, unless the main obstacle explains the
// wait. A queue's rate does not, because it is unknown whether that rate is used up.
func (f *Facts) explainWorkers(e *Explanation, main health.Obstacle) {
	if main.Exists() && main.Kind != health.ObstacleQueueRate {
		return
	}
	if o := health.FindObstacle(f.obstacles(), health.ObstacleNoWorker); o.Exists() {
		e.add("slots", "%s", f.fullPods(o))
	}
	f.explainContainment(e)
}

// Waiting briefly describes what a run that has not started is waiting for.
func Waiting(job *core.JobStatus, run *core.RunStatus, pods []core.Pod, now time.Time) string {
	f := &Facts{now: now, job: *job, run: run, fire: run.Fire, due: run.Fire, pods: pods}
	return f.waitReason()
}

// waitReason describes the first obstacle in a text that stands alone. Without an obstacle it names the
// job's group, whose status may not have been read.
func (f *Facts) waitReason() string {
	switch obstacles := f.obstacles(); {
	case len(obstacles) > 0 && obstacles[0].Kind == health.ObstacleHold:
		return "for the end of a hold: " + obstacles[0].String()
	case len(obstacles) > 0:
		return f.waitsFor(obstacles[0])
	case !f.job.GroupRate.IsZero():
		return fmt.Sprintf("for the rate limit (%s) or a slot in group %s", f.job.GroupRate, f.job.Group)
	case f.job.Group != "":
		return "for a slot in concurrency group " + f.job.Group
	}
	return f.waitsFor(health.Obstacle{})
}

// fullPods describes an obstacle of the kind [health.ObstacleNoWorker].
func (f *Facts) fullPods(o health.Obstacle) string {
	if o.Cause != "" {
		return o.String()
	}
	var full []string
	lack := "no pod has a free worker: "
	for _, p := range f.ablePods() {
		if p.EjectionFor(&f.job.Job) != nil {
			lack = "no healthy pod has a free worker: "
			continue
		}
		if p.Draining {
			full = append(full, p.Name+" (shutting down)")
			continue
		}
		full = append(full, fmt.Sprintf("%s (%d of %d workers busy)", p.Name, p.Running, p.Slots))
	}
	return lack + strings.Join(full, ", ")
}

// slotHolders lists the runs that hold the slots of the job's concurrency group.
func (f *Facts) slotHolders() string {
	const shown = 5
	var list []string
	for _, p := range f.group.Places[:min(len(f.group.Places), shown)] {
		list = append(list, cmp.Or(p.Job, "a job outside your scope")+" on "+cmp.Or(p.Pod, p.Session))
	}
	text := strings.Join(list, ", ")
	if more := len(f.group.Places) - shown; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("%d of %d slots are in use, by %s", len(f.group.Places), f.work().GroupLimit(), text)
}

// queuePosition returns the run's position, starting at 1, among the job's waiting runs. They start
// in the order of the Pending list.
func (f *Facts) queuePosition() int {
	n := 0
	for i := range f.job.Pending {
		r := &f.job.Pending[i]
		if explain.IsWaiting(r) {
			n++
		}
		if r == f.run {
			break
		}
	}
	return n
}
