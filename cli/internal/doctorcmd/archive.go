package doctorcmd

import (
	"fmt"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// checkArchive reports what the pods' heartbeats say about their archives.
func (d *diagnosis) checkArchive(pods []core.Pod) {
	for _, p := range health.ArchiveProblems(pods, d.Time) {
		if len(p.Pods) == 0 {
			continue
		}
		who := "pod " + p.Pods[0].Name
		if len(p.Pods) > 1 {
			who += fmt.Sprintf(" and %d more", len(p.Pods)-1)
		}
		if !p.Since.IsZero() {
			who += ", since " + explain.UTC(p.Since)
		}
		d.addFinding(core.Finding{
			Severe:  p.Severe,
			Setting: "archive",
			Problem: fmt.Sprintf("it %s (%s): %s", p.Title, who, p.Detail),
			Remedy:  p.Remedy,
		})
	}
}
