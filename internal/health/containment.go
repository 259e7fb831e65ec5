package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// suspectProblem reports that work waits on a pod for runs that may crash it, or returns nil.
func suspectProblem(pod *core.Pod) *Problem {
	var causes []string
	if len(pod.SuspectsWait) > 0 {
		causes = append(causes, "runs that were present at several pod crashes wait to start in small batches, in "+queueList(pod.SuspectsWait))
	}
	if pod.Isolating {
		causes = append(causes, "a task that may crash the pod has its last attempt, so no other task starts there for up to two minutes")
	}
	if len(causes) == 0 {
		return nil
	}
	return new(podProblem(PodSuspects, Notice, pod, strings.Join(causes, "; "),
		Advise("wait, or start more pods; if pods keep crashing, search their logs for the last event=suspect before each crash")))
}

func queueList(queues []string) string {
	if len(queues) == 1 {
		return "the queue " + queues[0]
	}
	return "the queues " + strings.Join(queues, ", ")
}

// withEjectedPods adds a notice for each ejected pod that is not among the failing ones. Its failures
// may still turn out to be the fault of the work.
func (c *Cluster) withEjectedPods(failing []Problem) []Problem {
	for i := range c.Pods {
		pod := &c.Pods[i]
		if len(pod.Ejections) == 0 || !isLive(pod, c.Now) || pod.Cordoned || pod.Draining || !c.failedRecently(pod) {
			continue
		}
		if known := slices.IndexFunc(failing, func(p Problem) bool { return p.Pod == pod }); known >= 0 {
			failing[known].Cause += "; it is ejected, so it takes only an occasional trial"
			continue
		}
		first := &pod.Ejections[0]
		cause := fmt.Sprintf("it is ejected: it leaves the handler %s in the queue %s to the other pods, because its latest attempts failed",
			first.Handler, first.Queue)
		p := podProblem(PodFailing, Notice, pod, cause, failingPodRemedy(pod))
		p.Since = first.Since
		failing = append(failing, p)
	}
	return failing
}

// failedRecently reports whether a pod's activity still shows failures. An ejection itself lasts until
// the next trial, which never comes if the handler has no more work.
func (c *Cluster) failedRecently(pod *core.Pod) bool {
	return slices.ContainsFunc(c.Survey.Activity, func(a admin.Activity) bool { return a.Session == pod.Session && a.Failed.Count > 0 })
}

func failingPodRemedy(pod *core.Pod) Remedy {
	return Advise("correct the cause that the pod's log shows; until then, ", cordonFailingPod(pod.Name))
}
