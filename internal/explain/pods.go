package explain

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Silence is how long a pod may go without a heartbeat before it is reported as silent. Pods send a
// heartbeat every second, so the value allows for a slow store. It affects only reporting, never
// scheduling.
const Silence = 5 * time.Second

// PodState returns a pod's state for display: "serving", "full", "draining", "cordoned", "clock off" or
// "silent for DURATION".
func PodState(pod *core.Pod, now time.Time) string {
	switch quiet := now.Sub(pod.Beat); {
	case quiet > Silence:
		return "silent for " + quiet.Round(time.Second).String()
	case pod.Draining:
		return "draining"
	case pod.Cordoned:
		return "cordoned"
	case pod.ClockOff:
		return "clock off"
	case pod.Running >= pod.Slots:
		return "full"
	}
	return "serving"
}

// PodOf returns the pod with the given session, or nil.
func PodOf(pods []core.Pod, session string) *core.Pod {
	for i := range pods {
		if session != "" && pods[i].Session == session {
			return &pods[i]
		}
	}
	return nil
}

// UnservedJob is like [Unserved] for the job's queue, handler and features. For an every_pod job it
// also checks the pods' labels.
func UnservedJob(pods []core.Pod, job *core.Job, now time.Time) string {
	queue, handler := cmp.Or(job.Queue, core.DefaultQueue), cmp.Or(job.Handler, job.ID)
	if problem := cmp.Or(Unserved(pods, queue, handler, now), unsupported(pods, job, now)); problem != "" || job.EveryPod == "" {
		return problem
	}
	if slices.ContainsFunc(pods, func(p core.Pod) bool { return now.Sub(p.Beat) <= Silence && p.CanRun(job) }) {
		return ""
	}
	return "no live pod that serves the job has the labels " + job.EveryPod + "; start a pod with --label " + strings.ReplaceAll(strings.ReplaceAll(job.EveryPod, " ", ""), ",", " --label ")
}

// unsupported names a missing feature if all pods that would take the job are too old for it.
func unsupported(pods []core.Pod, job *core.Job, now time.Time) (problem string) {
	queue, handler := cmp.Or(job.Queue, core.DefaultQueue), cmp.Or(job.Handler, job.ID)
	for i := range pods {
		p := &pods[i]
		if now.Sub(p.Beat) > Silence || !takes(p, queue, handler) {
			continue
		}
		missing := p.MissingFeatures(job)
		if len(missing) == 0 {
			return ""
		}
		problem = missingFeature(queue, handler, missing[0]) + "; " + upgradeRemedy
	}
	return problem
}

const upgradeRemedy = "upgrade belfry on one of those pods"

func missingFeature(queue, handler, feature string) string {
	return "the pods that serve the handler " + handler + " on the queue " + queue + " lack the feature " + feature
}

// takes reports whether a pod serves the queue and the handler, and is not stopped by a cordon alone.
func takes(p *core.Pod, queue, handler string) bool {
	return p.Serves(queue, handler) && (!p.Cordoned || slices.Contains(p.Held, queue))
}

// Unserved explains why no live pod can run jobs with the given queue and handler. The result has
// the form "problem; remedy". It is "" if a suitable pod exists.
func Unserved(pods []core.Pod, queue, handler string, now time.Time) string {
	serves := func(ok func(*core.Pod) bool) bool {
		return slices.ContainsFunc(pods, func(p core.Pod) bool { return now.Sub(p.Beat) <= Silence && ok(&p) })
	}
	switch {
	case len(pods) == 0:
		return "no pod is running; start a pod with belfry pod"
	case !serves(func(*core.Pod) bool { return true }):
		return "no pod is alive: all registered pods have stopped sending heartbeats; start a pod with belfry pod"
	case serves(func(p *core.Pod) bool { return takes(p, queue, handler) }):
		return ""
	case serves(func(p *core.Pod) bool { return p.Serves(queue, handler) }):
		return "every pod on the queue " + queue + " that has the handler " + handler + " is cordoned; run belfry maintenance uncordon POD, or start another pod"
	case !serves(func(p *core.Pod) bool { return slices.Contains(p.Queues, queue) }):
		return "no live pod serves the queue " + queue + "; start a pod with --queues " + queue
	}
	return "no live pod on the queue " + queue + " has the handler " + handler + "; start a pod that has this handler"
}
