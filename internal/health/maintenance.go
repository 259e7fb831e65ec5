package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Held explains that the job's queue is on hold, if every live pod that can run the job obeys a hold.
func Held(pods []core.Pod, job *core.Job, now time.Time) Obstacle {
	queue, held := cmp.Or(job.Queue, core.DefaultQueue), false
	for i := range pods {
		if p := &pods[i]; now.Sub(p.Beat) <= Silence && p.CanRun(job) {
			exempt := p.Monitors && !slices.Contains(p.HeldStrictly, queue) && job.IsMonitoring()
			held = slices.Contains(p.Held, queue) && !exempt
			if !held {
				return Obstacle{}
			}
		}
	}
	if !held {
		return Obstacle{}
	}
	return Obstacle{Cause: "a maintenance hold covers the queue " + queue, Remedy: "see belfry maintenance status"}
}

// MaintenanceWarnings names the pods that are too old to obey a hold or a cordon, or to keep
// monitoring during a hold.
func MaintenanceWarnings(m *core.Maintenance, pods []core.Pod) []string {
	warnings := []string{}
	for i := range pods {
		p := &pods[i]
		held := slices.ContainsFunc(m.Holds, func(h core.Hold) bool { return slices.ContainsFunc(p.Queues, h.Covers) })
		if p.Outdated && (held || slices.ContainsFunc(m.Cordons, func(c core.Cordon) bool { return c.Pod == p.Name })) {
			warnings = append(warnings, fmt.Sprintf("pod %s (version %s, queues %s) is too old to obey maintenance and still starts runs; stop or upgrade it",
				p.Name, cmp.Or(p.Version, "unknown"), strings.Join(p.Queues, ",")))
		}
		lenient := slices.ContainsFunc(m.Holds, func(h core.Hold) bool { return !h.Strict && slices.ContainsFunc(p.Queues, h.Covers) })
		if lenient && !p.Outdated && !p.Monitors {
			warnings = append(warnings, fmt.Sprintf("pod %s (version %s) is too old to run notifications and the heartbeat job during a hold; upgrade it",
				p.Name, cmp.Or(p.Version, "unknown")))
		}
	}
	return warnings
}
