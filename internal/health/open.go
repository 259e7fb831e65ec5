package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/base/textutil"
	"github.com/belfry-io/belfry/internal/explain"
)

// A problem ends only on evidence that its cause is gone. Most problems follow from stored facts, so not
// finding them is that evidence. The evidence of the kinds in open_evidence.go can also disappear because
// a pod restarts or a member does not respond. The notifier stores those as [admin.OpenProblem], and this
// file reports them until they have ended.

const (
	// OpenProblemsRefresh is how often the notifier stores the open problems even if they have not changed.
	OpenProblemsRefresh = 5 * time.Minute

	// openProblemsLifetime limits how long the list counts without a notifier, which alone can notice
	// the short-lived evidence of an end and remove the problem.
	openProblemsLifetime = 2 * OpenProblemsRefresh

	maxOpenText = 400 // bytes of a stored cause or remedy
)

func currentOpenProblems(survey *admin.Survey) []admin.OpenProblem {
	if survey.Now.Sub(survey.OpenProblemsChecked) > openProblemsLifetime {
		return nil
	}
	return survey.OpenProblems
}

// NextOpenProblems returns the list that replaces c.Open, given the problems that were found. If there are
// too many, the older ones stay.
func (c *Cluster) NextOpenProblems(found []Problem) (next []admin.OpenProblem) {
	index := func(kind, subject string) int {
		return slices.IndexFunc(next, func(o admin.OpenProblem) bool { return o.Kind == kind && o.Subject == subject })
	}
	for _, o := range c.Open {
		if c.hasEnded(&o) {
			continue
		}
		o.Absent = cmp.Or(o.Absent, c.Now)
		if !c.awaitsPod(&o) {
			o.Absent = time.Time{}
		}
		next = append(next, o)
	}

	for i := range found {
		p := &found[i]
		if p.Unconfirmed || !needsEvidence(p) {
			continue
		}
		if known := index(string(p.Kind), p.Subject); known >= 0 {
			first := next[known].Count // a growing backlog must return to this size
			next[known] = c.openProblemOf(p)
			next[known].Count = first
		} else if len(next) < admin.MaxOpenProblems {
			next = append(next, c.openProblemOf(p))
		}
	}
	slices.SortFunc(next, func(a, b admin.OpenProblem) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Kind, b.Kind))
	})
	return next
}

func (c *Cluster) openProblemOf(p *Problem) admin.OpenProblem {
	o := admin.OpenProblem{
		Kind: string(p.Kind), Subject: p.Subject, Severe: p.IsSevere(), Since: p.Since, Seen: c.Now, Count: p.Count,
		Cause: textutil.Clip(p.Cause, maxOpenText), Remedy: textutil.Clip(p.Remedy.String(), maxOpenText),
	}
	if p.Task != nil {
		o.Task, o.Queue, o.Handler = p.Task.ID, queueOf(&p.Task.Job), p.Task.Handler
	}
	if p.attempts != nil {
		o.Queue, o.Handler, o.Tasks = p.attempts.Queue, p.attempts.Handler, p.attempts.Tasks
	}
	if pod := cmp.Or(p.Pod, p.reporter); pod != nil {
		o.Pod = pod.Name
	}
	return o
}

// withOpenProblems adds the open problems of some areas that are missing from found, or less severe there.
func (c *Cluster) withOpenProblems(found []Problem, areas ...Area) []Problem {
	for i := range c.Open {
		o := &c.Open[i]
		kind := Kind(o.Kind)
		if kind.rank() < 0 || !slices.Contains(areas, kind.Area()) || c.hasEnded(o) {
			continue
		}
		same := func(p Problem) bool { return p.Subject == o.Subject && (p.Kind == kind || kind.Area() == AreaTasks) }
		covered := slices.ContainsFunc(found, func(p Problem) bool { return same(p) && (p.IsSevere() || !o.Severe) })
		if p := c.unconfirmed(o); p != nil && !covered {
			found = append(slices.DeleteFunc(found, same), *p)
		}
	}
	return found
}

// unconfirmed describes an open problem that has not ended. It returns nil while there is nothing to act
// on, such as for a pod that is absent, for tasks on hold, or for a backlog that has stopped growing.
func (c *Cluster) unconfirmed(o *admin.OpenProblem) *Problem {
	p := &Problem{
		Kind: Kind(o.Kind), Subject: o.Subject, Severity: severeIf(o.Severe), Since: o.Since, Remedy: Advise(o.Remedy), Unconfirmed: true,
		Cause: o.Cause + "; this was last confirmed at " + explain.UTC(o.Seen.Truncate(time.Second)) + ", and nothing shows that it has ended",
	}
	pod := c.podNamed(o.Pod)
	switch area := p.Kind.Area(); {
	case area == AreaTasks:
		return c.withOpenTasks(p, o)
	case c.awaitsPod(o), pod != nil && !isLive(pod, c.Now):
		return nil
	case p.Kind == PodFailing:
		p.Pod, p.Remedy = pod, failingPodRemedy(pod)
	case area == AreaPods:
		p.Pod = pod
	}
	return p
}

func (c *Cluster) withOpenTasks(p *Problem, o *admin.OpenProblem) *Problem {
	p.Task, p.Count, p.AtLeast = c.tasks[o.Task], o.Count, o.Count > 0
	if b := c.backlogOf(o); b != nil && o.Subject != o.Task && p.Kind != TasksFailing {
		p.Task, p.Count, p.AtLeast = b.Oldest, b.Count, b.AtLeast
	}
	switch {
	case p.Task == nil:
		return nil
	case p.Kind == TaskCrashes:
		p.Remedy = crasherRemedy(o.Task)
	case p.Kind == TasksFailing:
		p.Remedy = c.failingTaskRemedy(p.Task)
	case c.OnHold(&p.Task.Job), p.Kind == TasksGrowing && c.queue(o.Queue).Trend != nil:
		return nil
	}
	return p
}

// openTasks returns the IDs of the examples in c.Open.
func (c *Cluster) openTasks() (ids []string) {
	for i := range c.Open {
		if id := c.Open[i].Task; id != "" {
			ids = append(ids, id)
		}
	}
	return ids
}
