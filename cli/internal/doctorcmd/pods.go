package doctorcmd

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// checkPods checks the clock and the state of each pod.
func (d *diagnosis) checkPods(pods []core.Pod) {
	d.Pods = len(pods)
	for i := range pods {
		p := &pods[i]
		name := "pod " + p.Name + " (" + p.Session + ")"
		if p.Skew.Abs() > maxSkew {
			problem := fmt.Sprintf("its clock is off by %v", explain.Round(p.Skew.Abs()))
			if p.ClockOff {
				problem += ", so it claims no runs: the backend has no clock, and the pods rely on their own clocks"
			}
			d.add(severe, name, problem, "synchronize the clock of the pod's machine with NTP")
		}
		if p.Stuck > 0 {
			d.add(notice, name, "stuck handlers ignore their cancellation and hold "+output.Plural(p.Stuck, "worker")+", so their jobs may be waiting",
				"search the pod's log for event=stuck, which has the job and the stack trace, and then restart the pod")
		}
		switch state := health.PodState(p, d.Time); state {
		case "serving":
		case "draining":
			d.add(notice, name, "it is draining: it hands its jobs over to the other pods, and exits when its runs have ended", "")
		case "cordoned":
			d.add(notice, name, "it is cordoned, so it starts no runs", "belfry maintenance uncordon "+explain.ShellQuote(p.Name))
		case "clock off":
			if p.Skew.Abs() <= maxSkew {
				d.add(notice, name, "it is comparing its clock with the other pods before it claims runs, which takes about a second", "")
			}
		case "full":
			d.add(notice, name, fmt.Sprintf("it is full: all %d workers are busy", p.Slots), "start another pod, or increase --concurrency")
		default:
			if d.podsBlocked {
				continue
			}
			d.add(notice, name, "it has been "+state+": it has crashed, is stalled, or cannot reach the backend", "check the pod's log; when its session expires, the other pods remove it and recover its runs")
		}
	}
}

// checkMaintenance reports the holds, and the pods that do not obey them.
func (d *diagnosis) checkMaintenance(m *core.Maintenance, pods []core.Pod) {
	if m == nil {
		return
	}
	for i := range m.Holds {
		remedy := "belfry maintenance resume"
		if queue := m.Holds[i].Queue; queue != "" {
			remedy += " --queue " + explain.ShellQuote(queue)
		}
		d.add(notice, "maintenance", explain.HoldText(&m.Holds[i]), "to end the hold, run "+remedy)
	}
	for _, warning := range health.MaintenanceWarnings(m, pods) {
		problem, remedy, _ := strings.Cut(warning, "; ")
		d.add(severe, "maintenance", problem, remedy)
	}
}
