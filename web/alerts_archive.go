package web

import (
	"strings"

	"github.com/belfry-io/belfry/internal/health"
)

// archiveAlerts returns one alert for each kind of problem that pods have with their archives.
func (x *snapshot) archiveAlerts() []alert {
	var list []alert
	for _, p := range health.ArchiveProblems(x.pods, x.now) {
		if len(p.Pods) == 0 {
			continue
		}
		title := "The archive " + p.Title
		if len(p.Pods) == 1 {
			title = "The archive of pod " + p.Pods[0].Name + " " + p.Title
		}
		list = append(list, alert{
			Severity: severity(p.Severe),
			Kind:     alertPod,
			Title:    title,
			Detail:   withPodNames(p.Pods, strings.TrimSuffix(p.Detail, ".")),
			Remedy:   p.Remedy,
			Since:    p.Since,
		})
	}
	return list
}
