package health

import (
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// An ObstacleKind classifies an [Obstacle].
type ObstacleKind uint8

// These are the kinds of obstacles, in the order in which [Judge.Obstacles] lists them.
const (
	ObstacleUnserved     ObstacleKind = iota + 1 // no live pod can run the work
	ObstacleMigration                            // a migration or a restore has not released the job
	ObstacleHold                                 // the queue or the group is on hold
	ObstacleBackpressure                         // too many runs are live, or wait for downstream jobs
	ObstacleBlockingRun                          // the overlap policy waits for another run
	ObstacleTaskInFront                          // an earlier task of the ordered group has not ended
	ObstacleSuspect                              // the run waits for its turn among the suspects
	ObstacleGroupRate                            // the group's rate limit is used up
	ObstacleQueueRate                            // the queue has a rate limit
	ObstacleGroupSlot                            // other runs hold slots of the concurrency group
	ObstacleNoWorker                             // no suitable pod has a free worker

	ObstacleJoinWindow // a join's time window is missing or has ended; only the rules about joins report it
)

// An Obstacle is a reason why work cannot start. The zero value means that there is none.
type Obstacle struct {
	Kind ObstacleKind

	// Cause and Remedy are set if an operator has to remove the obstacle.
	Cause  string
	Remedy Remedy

	Limit string          // for ObstacleBackpressure; completes "the job waits"
	Run   *core.RunStatus // for ObstacleBlockingRun
}

// Obstacles returns everything that keeps work from starting once it is due, the most fundamental
// obstacle first. If the list is empty, the work only waits for a pod to claim it.
func (x *Judge) Obstacles(w *Waiting) []Obstacle {
	job := &w.Job.Job
	blocking := explain.BlockingRun(w.Job, w.Run)
	limit := w.backpressure(blocking)

	var found []Obstacle
	add := func(applies bool, o Obstacle) {
		if applies {
			found = append(found, o)
		}
	}
	missing, hold := UnservedJob(x.Pods, job, x.Now), x.hold(job)
	add(missing.Exists(), missing)
	add(w.Job.AwaitsMigration, Obstacle{Kind: ObstacleMigration})
	add(hold.Exists(), hold)
	add(limit != "", Obstacle{Kind: ObstacleBackpressure, Limit: limit})
	add(blocking != nil, Obstacle{Kind: ObstacleBlockingRun, Run: blocking})
	add(w.Run != nil && w.BehindTask, Obstacle{Kind: ObstacleTaskInFront})
	add(w.Run != nil && x.waitsAsSuspect(job, w.Run), Obstacle{Kind: ObstacleSuspect})
	add(w.Run != nil && w.groupRateIsUsedUp(), Obstacle{Kind: ObstacleGroupRate})
	add(w.Job.IsTask() && !x.QueueRate(queueOf(job)).IsZero() && !w.groupIsFull(), Obstacle{Kind: ObstacleQueueRate})
	add(w.Run != nil && len(w.Group.Places) > 0, Obstacle{Kind: ObstacleGroupSlot})
	if x.lacksWorker(job) {
		found = append(found, x.missingWorker(job))
	}
	return found
}

// FindObstacle returns the obstacle of the given kind, or the zero value.
func FindObstacle(obstacles []Obstacle, kind ObstacleKind) Obstacle {
	if i := slices.IndexFunc(obstacles, func(o Obstacle) bool { return o.Kind == kind }); i >= 0 {
		return obstacles[i]
	}
	return Obstacle{}
}

// waitsAsSuspect reports whether a pod has recently declined suspects in the queue of a suspect run.
func (x *Judge) waitsAsSuspect(job *core.Job, run *core.RunStatus) bool {
	declines := func(pod *core.Pod) bool { return slices.Contains(pod.SuspectsWait, run.Queue) }
	return run.Suspect && slices.ContainsFunc(AblePods(x.Pods, job, x.Now), declines)
}

// isSuitable reports whether a pod is live, can run the job, and has not been ejected for it.
func (x *Judge) isSuitable(p *core.Pod, job *core.Job) bool {
	return isAble(p, job, x.Now) && p.EjectionFor(job) == nil
}

// lacksWorker reports whether healthy pods can run the job, but each of them is full or draining.
func (x *Judge) lacksWorker(job *core.Job) bool {
	full := false
	for i := range x.Pods {
		p := &x.Pods[i]
		free := p.Running < p.Slots && !p.Draining
		if full && !free { // saves a check of each pod for each job while a large fleet is busy
			continue
		}
		if !x.isSuitable(p, job) {
			continue
		}
		if free {
			return false
		}
		full = true
	}
	return full
}

// missingWorker returns an [ObstacleNoWorker]. It has a cause only if all suitable pods are shutting
// down, because more workers on those pods would not help.
func (x *Judge) missingWorker(job *core.Job) Obstacle {
	o := Obstacle{Kind: ObstacleNoWorker}
	var names []string
	for i := range x.Pods {
		p := &x.Pods[i]
		if !x.isSuitable(p, job) {
			continue
		}
		if !p.Draining {
			return o
		}
		names = append(names, p.Name+" ("+plural(p.Running, "run")+" left)")
	}
	if len(names) > 0 {
		o.Cause = "every suitable pod is shutting down and starts no new runs: " + strings.Join(names, ", ")
		o.Remedy = Advise("start another pod, or let the remaining runs end so that the pod can be restarted")
	}
	return o
}

// Exists reports whether o is not the zero value.
func (o Obstacle) Exists() bool { return o.Kind != 0 }

// Advice joins the cause and the remedy. It returns the zero value if o has no cause.
func (o Obstacle) Advice() Remedy {
	if o.Cause == "" {
		return Remedy{}
	}
	return Advise(o.Cause, "; ", o.Remedy)
}

// String returns the text of [Obstacle.Advice].
func (o Obstacle) String() string { return o.Advice().String() }
