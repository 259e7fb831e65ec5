package web

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/health"
)

// An alert is a problem that needs an operator's attention.
type alert struct {
	Severity health.Severity `json:"severity"` // "severe" or "notice"
	Kind     string          `json:"kind"`     // "store", "pod", "tasks", "migration", or for jobs a word such as "failing"
	Title    string          `json:"title"`
	Detail   string          `json:"detail,omitempty"`
	Remedy   string          `json:"remedy,omitempty"`
	Since    time.Time       `json:"since,omitzero"`
	Jobs     []string        `json:"jobs,omitempty"` // first few affected jobs
	Count    int             `json:"count,omitempty"`
	Times    int             `json:"times,omitempty"`   // number of consecutive failures, if the alert is about one job
	AtLeast  bool            `json:"at_least,omitzero"` // there may have been more failures than Times, and before Since
	Next     time.Time       `json:"next,omitzero"`     // earliest next fire time among the affected jobs

	ProblemKind health.Kind `json:"problem_kind"`    // more specific than Kind
	Fault       bool        `json:"fault,omitempty"` // see [health.Kind.IsFault]

	RemedyParts []health.RemedyPart `json:"remedy_parts,omitempty"` // see [health.Remedy.Parts]

	Description string `json:"description,omitempty"` // set if all affected jobs share it
	Runbook     string `json:"runbook,omitempty"`     // URL
}

// namedJobs is the maximum number of jobs or pods that an alert lists.
const namedJobs = 5

// maxJobAlerts limits the alerts about jobs that have one kind and severity.
const maxJobAlerts = 200

// alertsOf groups problems by cause, and sorts them by urgency.
func alertsOf(problems []health.Problem) []alert {
	groups := health.Groups(problems, maxJobAlerts)
	list := make([]alert, len(groups))
	for i := range groups {
		list[i] = alertOf(&groups[i])
	}
	return list
}

func alertOf(g *health.Group) alert {
	a := alert{
		Severity: g.Severity, Kind: alertKind(g.Kind), ProblemKind: g.Kind, Fault: g.Kind.IsFault(),
		Title: g.Title(), Detail: g.Cause, Since: g.Since, Next: g.Next,
		Remedy: g.Remedy.String(), RemedyParts: g.Remedy.Parts(),
		Description: g.Description, Runbook: g.Runbook,
	}
	switch g.Kind.Area() {
	case health.AreaJobs:
		a.Jobs, a.Count = firstNames(g.Subjects), g.Count
		a.Times, a.AtLeast = g.Times, g.AtLeast
		a.Title = jobsTitle(g)
	case health.AreaTasks:
		if g.Task != nil && g.Task.ID != "" {
			a.Jobs = []string{g.Task.ID}
		}
	case health.AreaPods:
		a.Jobs, a.Count = firstNames(g.Jobs), len(g.Jobs)
		a.Detail = podDetail(g)
	case health.AreaCluster:
		if slices.Contains(health.StoreKinds(), g.Kind) {
			a.Detail = g.Subject + ": " + g.Cause
		}
	}
	return a
}

// jobsTitle tells the groups of failing jobs apart.
func jobsTitle(g *health.Group) string {
	switch {
	case g.Kind != health.JobFailing, g.Count == 1:
		return g.Title()
	case g.Mixed, len(g.Subjects) == 0:
		return fmt.Sprintf("%d jobs also failed", g.Count)
	}
	return g.Title() + " with the same error"
}

func firstNames(names []string) []string { return names[:min(len(names), namedJobs)] }

// podDetail describes the first pod of a group, and names the others.
func podDetail(g *health.Group) string {
	if g.Count == 1 {
		return g.Cause + "."
	}
	names := strings.Join(firstNames(g.Subjects), ", ")
	if more := g.Count - namedJobs; more > 0 {
		names += fmt.Sprintf(", %d more", more)
	}
	return fmt.Sprintf("Pod %s: %s. Affected pods: %s.", g.Subject, g.Cause, names)
}

// alertKind returns the value of [alert.Kind].
func alertKind(kind health.Kind) string {
	switch area := kind.Area(); {
	case kind == health.JobHung:
		return health.StateStuck
	case kind == health.JobBackpressure:
		return health.StateOverdue
	case area == health.AreaJobs:
		return strings.TrimPrefix(string(kind), "job-")
	case area == health.AreaTasks:
		return "tasks"
	case area == health.AreaPods, kind == health.Archive:
		return "pod"
	case kind == health.Migrating:
		return string(kind)
	}
	return "store"
}
