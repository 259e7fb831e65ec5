package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// Silence is how long a pod may go without a heartbeat before it is reported as silent. Pods send a
// heartbeat every second, so the value allows for a slow store. It affects only reporting, never
// scheduling.
const Silence = 5 * time.Second

func isLive(p *core.Pod, now time.Time) bool { return now.Sub(p.Beat) <= Silence }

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

func podProblem(kind Kind, severity Severity, pod *core.Pod, cause string, remedy Remedy) Problem {
	return Problem{Kind: kind, Severity: severity, Subject: pod.Name, Pod: pod, Cause: cause, Remedy: remedy}
}

func (c *Cluster) podProblems() (found []Problem) {
	for i := range c.Pods {
		p := &c.Pods[i]
		add := func(kind Kind, severity Severity, cause string, remedy Remedy) {
			found = append(found, podProblem(kind, severity, p, cause, remedy))
		}
		switch {
		case !isLive(p, c.Now):
			found = append(found, c.silentPod(p))
			continue
		case p.Draining:
			found = append(found, c.drainingPod(p))
		case p.Cordoned:
			add(PodCordoned, Notice, "it is cordoned"+c.cordonReason(p)+", so it starts no runs",
				Advise("once the pod is fit to work again, ", uncordonPod(p.Name)))
		case p.Running >= p.Slots:
			add(PodFull, Notice, fmt.Sprintf("all %d workers are busy", p.Slots), Advise("start another pod, or increase --concurrency"))
		}

		if p.Stuck > 0 {
			add(PodStuck, Severe, "stuck handlers ignore their cancellation and hold "+plural(p.Stuck, "worker")+", so their jobs may be waiting",
				Advise("search the pod's log for event=stuck, which has the job and the stack trace, and then restart the pod"))
		}
		if suspects := suspectProblem(p); suspects != nil {
			found = append(found, *suspects)
		}
		for _, text := range p.Problems {
			add(PodConfig, Severe, text, Advise("correct the cause, which the pod's log names"))
		}
	}
	return slices.Concat(found, c.clockProblems(), c.withEjectedPods(c.failingPods()))
}

// drainingPod names a run that no other pod would repeat, because the pod may wait for hours for it.
func (c *Cluster) drainingPod(pod *core.Pod) Problem {
	p := podProblem(PodDraining, Notice, pod, "it is shutting down and starts no new runs", Advise("wait for its runs to end, after which it exits"))
	for i := range c.Jobs {
		job := &c.Jobs[i]
		at := slices.IndexFunc(job.Pending, func(r core.RunStatus) bool { return r.Session == pod.Session && r.State == core.RunStarted })
		if at >= 0 && !job.Reruns() {
			p.Cause += "; it waits for a run of " + job.ID + ", which cannot be repeated"
			p.Remedy = Advise(p.Remedy, ", or cancel that run ", withCancelRun(job.ID, job.Pending[at].Fire))
			break
		}
	}
	return p
}

func (c *Cluster) cordonReason(pod *core.Pod) string {
	for _, cordon := range cmp.Or(c.Survey.Maintenance, &admin.Maintenance{}).Cordons {
		if cordon.Pod == pod.Name && cordon.Reason != "" {
			return " (" + cordon.Reason + ")"
		}
	}
	return ""
}

// silentPod is severe if the pod had runs, because those are stuck until its session expires.
func (c *Cluster) silentPod(pod *core.Pod) Problem {
	p := podProblem(PodSilent, Notice, pod, "it has been "+PodState(pod, c.Now)+": it has crashed, is stalled, or cannot reach the backend",
		Advise("check the pod's log; when its session expires, the other pods remove it and recover its runs"))
	p.Since = pod.Beat
	for i := range c.Jobs {
		if slices.ContainsFunc(c.Jobs[i].Pending, func(r core.RunStatus) bool { return r.Session == pod.Session }) {
			p.Jobs = append(p.Jobs, c.Jobs[i].ID)
		}
	}
	if pod.Running > 0 || len(p.Jobs) > 0 {
		p.Severity = Severe
		p.Cause += ", so its runs are stuck"
	}
	return p
}

// SilentPodState is the [PodStateName] of a pod whose heartbeats have stopped.
const SilentPodState = "silent"

// PodStateNames returns the results of [PodStateName].
func PodStateNames() []string {
	return []string{"serving", "full", "draining", "cordoned", "clock-off", SilentPodState}
}

// PodStateName returns [PodState] as one word, for JSON and metrics.
func PodStateName(p *core.Pod, now time.Time) string {
	state, _, _ := strings.Cut(PodState(p, now), " for")
	return strings.ReplaceAll(state, " ", "-")
}
