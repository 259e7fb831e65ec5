package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// HoldEffect says what happens to the work that becomes due during a hold.
const HoldEffect = "Runs in progress continue. Retries, manual runs, downstream runs and tasks wait. " +
	"When the hold ends, each job's misfire policy applies to the fire times that have passed."

// Held explains that the job's queue is on hold, as "problem; remedy". It returns "" unless every live pod
// that can run the job obeys a hold.
func Held(pods []core.Pod, job *core.Job, now time.Time) string {
	queue, held := cmp.Or(job.Queue, core.DefaultQueue), false
	for i := range pods {
		if p := &pods[i]; now.Sub(p.Beat) <= Silence && p.CanRun(job) {
			exempt := p.Monitors && !slices.Contains(p.HeldStrictly, queue) && job.IsMonitoring()
			held = slices.Contains(p.Held, queue) && !exempt
			if !held {
				return ""
			}
		}
	}
	if !held {
		return ""
	}
	return "a maintenance hold covers the queue " + queue + "; see belfry maintenance status"
}

// HoldText describes a hold in one line.
func HoldText(h *core.Hold) string {
	text := "the fleet is on hold"
	if h.Queue != "" {
		text = "the queue " + h.Queue + " is on hold"
	}
	if !h.Until.IsZero() {
		text += " until " + UTC(h.Until)
	}
	if h.By != "" {
		text += " (by " + h.By + ")"
	}
	text += ": " + h.Reason
	if h.Strict {
		text += " (strict: it also stops notifications and the heartbeat job)"
	}
	return text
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
