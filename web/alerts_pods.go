package web

import (
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// podAlerts returns one alert for each kind of pod problem, regardless of how many pods have it.
// Many pods can lose their connection to the store at once.
func (x *snapshot) podAlerts() []alert {
	var silent, full, off []*core.Pod
	for i := range x.pods {
		p := &x.pods[i]
		switch state := health.PodState(p, x.now); {
		case strings.HasPrefix(state, podSilent):
			silent = append(silent, p)
		case state == "full":
			full = append(full, p)
		case state == "clock off" && p.Skew.Abs() > 2*time.Second:
			off = append(off, p)
		}
	}
	var list []alert
	if len(silent) > 0 {
		list = append(list, x.silentPodAlert(silent))
	}
	if len(full) > 0 {
		slots := 0
		for _, p := range full {
			slots += p.Slots
		}
		list = append(list, alert{
			Severity: notice, Kind: alertPod, Title: titleOfPods(full, "is full", "are full"),
			Detail: withPodNames(full, fmt.Sprintf("All %d workers are busy", slots)), Remedy: "start another pod",
		})
	}
	if len(off) > 0 {
		list = append(list, alert{
			Severity: severe, Kind: alertPod, Title: titleOfPods(off, "is not claiming jobs because of clock skew", "are not claiming jobs because of clock skew"),
			Detail: withPodNames(off, ""), Remedy: "correct the clock, preferably with NTP",
		})
	}
	return list
}

// silentPodAlert returns the alert for pods that have stopped sending heartbeats. It is severe if
// the pods had runs, because those runs are stuck until the sessions expire.
func (x *snapshot) silentPodAlert(pods []*core.Pod) alert {
	n := alert{Severity: notice, Kind: alertPod, Title: titleOfPods(pods, "stopped sending heartbeats", "stopped sending heartbeats"), Since: pods[0].Beat}
	gone := map[string]bool{}
	for _, p := range pods {
		gone[p.Session] = true
		if p.Beat.Before(n.Since) {
			n.Since = p.Beat
		}
	}
	for i := range x.jobs {
		for k := range x.jobs[i].Pending {
			if !gone[x.jobs[i].Pending[k].Session] {
				continue
			}
			if n.Count++; len(n.Jobs) < namedJobs {
				n.Jobs = append(n.Jobs, x.jobs[i].ID)
			}
		}
	}
	n.Detail = withPodNames(pods, "Possible causes are a crash, a stall or a lost connection to the store. The other pods have taken over")
	if n.Count > 0 {
		n.Severity, n.Detail = severe, withPodNames(pods, "Possible causes are a crash, a stall or a lost connection to the store. Runs in progress are stuck until the session expires")
	}
	return n
}

func titleOfPods(pods []*core.Pod, one, many string) string {
	if len(pods) == 1 {
		return "Pod " + pods[0].Name + " " + one
	}
	return fmt.Sprintf("%d pods %s", len(pods), many)
}

// withPodNames appends the names of the first few pods to text. It adds no name for a single pod,
// which the title already names.
func withPodNames(pods []*core.Pod, text string) string {
	if text != "" {
		text += "."
	}
	if len(pods) == 1 {
		return text
	}
	var names []string
	for _, p := range pods[:min(len(pods), namedJobs)] {
		names = append(names, p.Name)
	}
	if more := len(pods) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return strings.TrimSpace(text + " Affected pods: " + strings.Join(names, ", ") + ".")
}
