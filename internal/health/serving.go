package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// isAble reports whether a pod is live and can run the job.
func isAble(p *core.Pod, job *core.Job, now time.Time) bool { return isLive(p, now) && p.CanRun(job) }

// AblePods returns the live pods that can run the job.
func AblePods(pods []core.Pod, job *core.Job, now time.Time) (able []*core.Pod) {
	for i := range pods {
		if p := &pods[i]; isAble(p, job, now) {
			able = append(able, p)
		}
	}
	return able
}

// UnservedJob explains why no live pod has the job's queue, handler, features and labels.
func UnservedJob(pods []core.Pod, job *core.Job, now time.Time) Obstacle {
	missing := unserved(pods, queueOf(job), handlerOf(job), now)
	if !missing.Exists() {
		missing = unsupported(pods, job, now)
	}
	if missing.Exists() || job.EveryPod == "" || len(AblePods(pods, job, now)) > 0 {
		return missing
	}
	return Obstacle{
		Kind:   ObstacleUnserved,
		Cause:  "no live pod that serves the job has the labels " + job.EveryPod,
		Remedy: Advise("start a pod with --label ", strings.NewReplacer(" ", "", ",", " --label ").Replace(job.EveryPod)),
	}
}

func queueOf(job *core.Job) string { return cmp.Or(job.Queue, core.DefaultQueue) }

func handlerOf(job *core.Job) string { return cmp.Or(job.Handler, job.ID) }

// unsupported names a missing feature if all pods that would take the job are too old for it.
func unsupported(pods []core.Pod, job *core.Job, now time.Time) (found Obstacle) {
	queue, handler := queueOf(job), handlerOf(job)
	for i := range pods {
		p := &pods[i]
		if !isLive(p, now) || !takes(p, queue, handler) {
			continue
		}
		missing := p.MissingFeatures(job)
		if len(missing) == 0 {
			return Obstacle{}
		}
		found = missingFeature(queue, handler, missing[0])
	}
	return found
}

func missingFeature(queue, handler, feature string) Obstacle {
	return Obstacle{
		Kind:   ObstacleUnserved,
		Cause:  "the pods that serve the handler " + handler + " on the queue " + queue + " lack the feature " + feature,
		Remedy: Advise("upgrade belfry on one of those pods"),
	}
}

func missingQueue(queue string) Obstacle {
	return Obstacle{Kind: ObstacleUnserved, Cause: "no live pod serves the queue " + queue, Remedy: Advise("start a pod with --queues ", explain.ShellQuote(queue))}
}

func missingHandler(queue, handler string) Obstacle {
	return Obstacle{Kind: ObstacleUnserved, Cause: "no live pod on the queue " + queue + " has the handler " + handler, Remedy: Advise("start a pod that has this handler")}
}

// takes reports whether a pod serves the queue and the handler, and is not stopped by a cordon alone.
func takes(p *core.Pod, queue, handler string) bool {
	return p.Serves(queue, handler) && (!p.Cordoned || slices.Contains(p.Held, queue))
}

// unserved explains why no live pod takes work with the given queue and handler.
func unserved(pods []core.Pod, queue, handler string, now time.Time) Obstacle {
	find := func(matches func(*core.Pod) bool) *core.Pod {
		for i := range pods {
			if isLive(&pods[i], now) && matches(&pods[i]) {
				return &pods[i]
			}
		}
		return nil
	}
	if find(func(p *core.Pod) bool { return takes(p, queue, handler) }) != nil {
		return Obstacle{}
	}

	const startPod = "start a pod with belfry pod"
	switch cordoned := find(func(p *core.Pod) bool { return p.Serves(queue, handler) }); {
	case len(pods) == 0:
		return Obstacle{Kind: ObstacleUnserved, Cause: "no pod is running", Remedy: Advise(startPod)}
	case find(func(*core.Pod) bool { return true }) == nil:
		return Obstacle{Kind: ObstacleUnserved, Cause: "no pod is alive: all registered pods have stopped sending heartbeats", Remedy: Advise(startPod)}
	case cordoned != nil:
		return Obstacle{
			Kind:   ObstacleUnserved,
			Cause:  "every pod on the queue " + queue + " that has the handler " + handler + " is cordoned",
			Remedy: Advise("start another pod, or ", uncordonPod(cordoned.Name)),
		}
	case find(func(p *core.Pod) bool { return slices.Contains(p.Queues, queue) }) == nil:
		return missingQueue(queue)
	}
	return missingHandler(queue, handler)
}
