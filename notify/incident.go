package notify

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
)

// maxIncidentLength is PagerDuty's limit for a deduplication key.
const maxIncidentLength = 255

// incidentNames decides the [Notice.Incident] of each job. It is part of the state, so it moves with
// the jobs to another backend.
type incidentNames struct {
	// Cluster is a random prefix that separates this cluster's incidents from those of others. It is
	// empty until the first check.
	Cluster string `json:"cluster,omitempty"`

	// Bare holds the alerts that were open when Cluster was chosen. They keep their bare names until
	// they are resolved.
	Bare map[string]bool `json:"bare,omitempty"`
}

// newClusterID returns a random value for [incidentNames.Cluster].
func newClusterID() string { return strings.ToLower(rand.Text()[:10]) }

// of returns the name of the incident of a job or a summary.
func (names *incidentNames) of(job string) string {
	name := job
	if names.Cluster != "" && !names.Bare[job] {
		name = names.Cluster + "/" + job
	}
	if len(name) > maxIncidentLength {
		return fmt.Sprintf("%x", sha256.Sum256([]byte(name)))
	}
	return name
}

// nameIncidents gives an incident name to each notice that has none.
func (names *incidentNames) nameIncidents(notices []Notice) {
	for i := range notices {
		if notices[i].Incident == "" {
			notices[i].Incident = names.of(notices[i].Job)
		}
	}
}

// updateIncidentNames must be called before a check creates notices. It chooses the cluster's prefix
// if the state has none, and forgets the bare names whose alerts have been resolved.
func (m *state) updateIncidentNames() {
	names := &m.Incidents
	switch {
	case names.Cluster == "":
		names.Cluster = newClusterID()
		names.Bare = m.reportedAlerts()
	case len(names.Bare) > 0:
		open := m.reportedAlerts()
		maps.DeleteFunc(names.Bare, func(job string, _ bool) bool { return !open[job] })
	}
}

// reportedAlerts returns the names of the jobs and summaries whose problems were reported and have
// not been resolved.
func (m *state) reportedAlerts() map[string]bool {
	open := map[string]bool{}
	for job, alert := range m.Alerts {
		if len(alert.Reported) > 0 {
			open[job] = true
		}
	}
	for name, alert := range m.Summaries {
		if len(alert.Kinds) > 0 {
			open[name] = true
		}
	}
	for _, alerts := range m.Tasks {
		for pattern, alert := range alerts {
			if alert.Open {
				open[pattern] = true
			}
		}
	}
	return open
}
