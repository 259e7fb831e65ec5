package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// taskSummaries returns a summary for each selected problem of tasks.
func (x *snapshot) taskSummaries() (found []summary) {
	for i := range x.tasks {
		p := &x.tasks[i]
		if !isSelected(p) {
			continue
		}
		s := summary{Notice: noticeOfProblem(p), delay: delayOf(p)}
		s.Tasks, s.Link = p.Count, "tasks"
		s.routeBy(&p.Task.Job)
		if p.Kind == health.TasksFailing || (s.Kind == Overdue || s.Kind == Unserved) && !p.BlocksGroup() {
			s.backlog = p
		}
		if p.Task.Labels[LabelNotify] == off {
			if s.backlog == nil {
				continue
			}
			s.receivers = []string{} // until the scan finds a task without the label
		}
		if s.Kind == Failing {
			s.Output = endOfOutput(explain.LastFailedAttempt(p.Task))
		} else if p.Task.ID != "" && !p.BlocksGroup() {
			s.Problem = fmt.Sprintf("at least %d due; the oldest is %s: %s", p.Count, p.Task.ID, explain.Brief(p.Cause))
		}
		found = append(found, s)
	}
	return found
}

// runSummaries returns a summary for each job with a failed run that was not its regular work. The alert
// has a name of its own, so that it neither mutes nor prolongs an alert about the job's schedule.
func (x *snapshot) runSummaries() (found []summary) {
	for i := range x.Jobs {
		j := &x.Jobs[i]
		p := health.IrregularFailure(j)
		if p == nil || j.Paused != nil || j.Labels[LabelNotify] == off {
			continue
		}
		s := summary{Notice: noticeOf(j, &condition{Problem: *p, kind: Failing}, x.Now)}
		s.Job, s.Link = j.ID+" (manual run)", "jobs/"+explain.PathSegment(j.ID)
		s.lastFailure = p.Since
		found = append(found, s)
	}
	return found
}

// hasSummary reports whether a failed task is the subject of a problem of its own.
func (x *snapshot) hasSummary(task string) bool {
	return slices.ContainsFunc(x.tasks, func(p health.Problem) bool { return p.Subject == task })
}

// maxCauses limits the problems that one summary describes.
const maxCauses = 3

// clusterSummaries returns the summaries about the pods and the store. They go to the receivers without
// filters or, if there are none, to all.
func (n *Notifier) clusterSummaries(x *snapshot) (found []summary) {
	problems := slices.DeleteFunc(slices.Clone(x.cluster), func(p health.Problem) bool { return !isSelected(&p) })
	slices.SortStableFunc(problems, func(a, b health.Problem) int { return cmp.Compare(b.Severity, a.Severity) })
	broadcast := !slices.ContainsFunc(n.config.Receivers, func(r Receiver) bool { return r.matches(subject{}, nil) })

	causes := map[string][]string{}
	for i := range problems {
		p := &problems[i]
		s := summary{Notice: noticeOfProblem(p), delay: delayOf(p)}
		s.Job, s.broadcast = clusterName(p.Kind, p.Subject), broadcast
		if causes[s.Job] == nil {
			found = append(found, s)
		}
		causes[s.Job] = append(causes[s.Job], p.Subject+": "+s.Problem)
	}
	for i := range found {
		all := causes[found[i].Job]
		found[i].Problem = strings.Join(all[:min(len(all), maxCauses)], "; ")
		if len(all) > maxCauses {
			found[i].Problem += fmt.Sprintf("; and %d more", len(all)-maxCauses)
		}
	}
	return found
}

// clusterName returns the name of a problem's summary. One cause often affects many pods or members, so
// their problems share a name, unless the subjects are independent.
func clusterName(kind health.Kind, subject string) string {
	if kind == health.StoreSetting || kind == health.PodFailing {
		return fmt.Sprintf("cluster (%s %s)", kind, subject)
	}
	return fmt.Sprintf("cluster (%s)", kind)
}
