package doctorcmd

import (
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// A finding is one problem or remark that "belfry doctor" reports.
type finding struct {
	Severity health.Severity `json:"severity"`
	Kind     health.Kind     `json:"problem_kind,omitempty"` // empty for a remark about the diagnosis itself
	About    string          `json:"about"`
	Problem  string          `json:"problem"`
	Remedy   string          `json:"remedy,omitempty"`
	Since    time.Time       `json:"since,omitzero"`

	Jobs []string `json:"jobs,omitempty"` // IDs of all affected jobs; Problem lists only the first few
}

func (d *diagnosis) remark(about, text, remedy string) {
	d.Findings = append(d.Findings, finding{Severity: health.Notice, About: about, Problem: text, Remedy: remedy})
}

// maxJobFindings limits the findings about jobs that have one kind and severity.
const maxJobFindings = 10

// report adds a finding for each problem, except that jobs with the same problem share one.
func (d *diagnosis) report(problems []health.Problem) {
	aboutPod := func(p health.Problem) bool { return p.Pod != nil }
	groups := health.Groups(slices.DeleteFunc(slices.Clone(problems), aboutPod), maxJobFindings)
	for i := range problems {
		if aboutPod(problems[i]) {
			groups = append(groups, health.Group{Problem: problems[i]})
		}
	}
	for i := range groups {
		d.Findings = append(d.Findings, d.findingOf(&groups[i]))
	}
}

func (d *diagnosis) findingOf(g *health.Group) finding {
	f := finding{Severity: g.Severity, Kind: g.Kind, About: g.Subject, Problem: g.Cause, Remedy: g.Remedy.String(), Since: g.Since}
	switch g.Kind.Area() { //nolint:exhaustive // the other areas need no change
	case health.AreaJobs:
		f.About = "jobs"
		f.Problem = describeJobs(g)
		f.Jobs = g.Subjects
	case health.AreaTasks:
		f.About, f.Problem = "tasks", describeTasks(g, d.Time)
	case health.AreaPods:
		f.About = "pod " + g.Pod.Name + " (" + g.Pod.Session + ")"
	}
	return f
}

func describeJobs(g *health.Group) string {
	text := g.Title() + ": " + g.Cause
	if g.Kind == health.JobUnserved {
		text = g.Cause + ", so " + output.Plural(g.Count, "job") + " cannot run"
	} else if g.Count == 1 {
		return text
	}
	if len(g.Subjects) > 0 {
		text += ": " + output.FirstOf(g.Subjects[:min(len(g.Subjects), output.MaxNamed)], g.Count)
	}
	if len(g.Subjects) < g.Count {
		text += " (an estimate that includes unchecked jobs)"
	}
	return text
}

func describeTasks(g *health.Group, now time.Time) string {
	count := func(noun string) string {
		if g.AtLeast {
			return "at least " + output.Plural(g.Count, noun)
		}
		return output.Plural(g.Count, noun)
	}

	text := g.Cause
	switch g.Kind { //nolint:exhaustive // the other kinds of this area are backlogs
	case health.TasksFailed:
		return count("task") + " failed and will not be retried automatically"
	case health.TasksFailing, health.TaskCrashes:
		return text
	case health.TasksUnserved, health.TasksUnreadable:
		text += ", so " + count("due task") + " cannot start"
	default:
		text += " (" + count("due task") + ")"
	}
	if g.Task.ID != "" && !g.BlocksGroup() {
		text += fmt.Sprintf("; the oldest is %s, due for %v", g.Task.ID, explain.Round(now.Sub(g.Since)))
	}
	return text
}
