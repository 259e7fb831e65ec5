package notify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

const (
	// maxTracked limits the alerts and the timers in the state of a large store. Only failing and
	// silent jobs may use the second half of the alerts, so that a backlog cannot crowd them out.
	maxTracked = admin.MaxSurvey

	// maxSingleUnserved is the largest number of unserved jobs with the same queue and handler that
	// are reported one by one.
	maxSingleUnserved = 100
)

// A subset describes the part of a large store that one check has read.
type subset struct {
	read    map[string]bool // jobs that were looked up; those missing from the snapshot were deleted
	scanned map[string]bool // jobs that the rolling scan has passed

	found     map[string]summary // by name
	untracked map[string]bool    // jobs for which the state had no room
}

func newSubset(v *health.Cluster, include []string, open map[string]*summaryAlert) *subset {
	p := &subset{read: map[string]bool{}, scanned: map[string]bool{}, found: map[string]summary{}, untracked: map[string]bool{}}
	for _, id := range include {
		p.read[id] = true
	}
	for i := range v.Jobs {
		p.read[v.Jobs[i].ID] = true
	}
	p.findUnserved(v, open)
	p.findTruncated(v)
	return p
}

// add records a summary of a problem. Every receiver gets it, because the labels of its jobs are unknown.
func (p *subset) add(name string, problem *health.Problem, text string) {
	s := summary{Notice: noticeOfProblem(problem), delay: gracePeriod}
	s.Job, s.Problem = name, explain.Printable(text)
	s.Link, s.broadcast = "jobs", true
	if name == failingName {
		s.delay = 0
	}
	p.found[name] = s
}

// limitToQueue keeps a summary from the receivers that exclude the queue of its jobs.
func (p *subset) limitToQueue(name, queue string) {
	s := p.found[name]
	s.about.queue = queue
	p.found[name] = s
}

// These are the names of the summaries that are not about one handler.
const (
	failingName   = "* (failing jobs)"
	backlogName   = "* (overdue jobs)"
	untrackedName = "* (untracked jobs)"
)

// className returns the name of the summary of the jobs that need the same kind of pod as j.
func className(j *core.Job) string {
	name := "* (handler " + cmp.Or(j.Handler, j.ID) + ", queue " + cmp.Or(j.Queue, core.DefaultQueue)
	if pods := explain.PodsOf(j); pods != "" {
		name += ", " + pods
	}
	return name + ")"
}

// findUnserved adds a summary for each large class of jobs that no pod can run.
func (p *subset) findUnserved(v *health.Cluster, open map[string]*summaryAlert) {
	for _, class := range v.Survey.Census.Others {
		problem := v.UnservedClass(&class)
		if problem == nil {
			continue
		}
		name, count := className(&core.Job{Queue: class.Queue, Handler: class.Handler, EveryPod: class.EveryPod}), problem.Count
		for i := range v.Jobs {
			if j := &v.Jobs[i]; !j.Next.IsZero() && className(&j.Job) == name {
				count++
			}
		}
		if count > maxSingleUnserved || count > 0 && open[name] != nil {
			p.add(name, problem, fmt.Sprintf("about %d jobs cannot run: %s", count, problem.Cause))
			p.limitToQueue(name, cmp.Or(class.Queue, core.DefaultQueue))
		}
	}
}

// findTruncated adds a summary if more jobs are failing or overdue than the survey holds.
func (p *subset) findTruncated(v *health.Cluster) {
	failing, overdue := 0, 0
	isLate := func(p health.Problem) bool {
		return p.IsSevere() && (noticeKind(p.Kind) == Overdue || p.Kind == health.JobUnserved)
	}
	for i := range v.Jobs {
		switch j := &v.Jobs[i]; {
		case !j.Next.IsZero() && j.Due(j.Next).Before(v.Now) && slices.ContainsFunc(v.JobProblems(j), isLate):
			overdue++
		case health.IsFailing(j):
			failing++
		}
	}
	census := v.Survey.Census
	for i := range census.Others {
		failing += census.Others[i].Failing
	}
	const late = ", so notices about single jobs may be late or missing"
	if slices.Contains(census.Truncated, "failing") {
		p.add(failingName, health.UnreadFailures(failing), fmt.Sprintf("at least %d jobs are failing; a check cannot read all of them"+late, failing))
	}
	if slices.Contains(census.Truncated, "overdue") && overdue > 0 {
		p.add(backlogName, health.UnreadDelays(overdue), fmt.Sprintf("at least %d jobs are overdue; a check cannot read all of them"+late, overdue))
	}
}

// admit returns the conditions of a job without an alert that the state should track. The argument
// alerts is the current number of alerts.
func (p *subset) admit(j *core.JobStatus, found []condition, alerts int, at *scanState) []condition {
	found = slices.DeleteFunc(found, func(t condition) bool { return t.kind == Unserved && p.found[className(&j.Job)].Kind != "" })
	urgent := slices.ContainsFunc(found, func(t condition) bool { return t.kind == Failing || t.kind == Silent })
	switch {
	case len(found) == 0, alerts < maxTracked/2, urgent && alerts < maxTracked:
		return found
	case !urgent && found[0].mild: // nothing would be reported
	case !urgent && found[0].kind == Overdue: // the backlog may be gone long before the pass ends
		p.untracked[j.ID] = true
	default:
		p.refuse(j.ID, at)
	}
	return nil
}

// refuse counts a job for which the state has no room.
func (p *subset) refuse(id string, at *scanState) {
	if p.scanned[id] && !p.untracked[id] {
		at.Untracked++
	}
	p.untracked[id] = true
}

// summaries returns the summaries of a check, sorted by name. p may be nil.
func (p *subset) summaries(at *scanState) []summary {
	if p == nil {
		return nil
	}
	if count := max(len(p.untracked), at.Untracked, at.UntrackedBefore); count > 0 {
		problem := health.UnreadFailures(count)
		problem.Remedy = health.Advise("resolve the open alerts, and list the other problems with belfry doctor --all")
		p.add(untrackedName, problem, fmt.Sprintf("at least %d jobs have a problem, but the notifier has no room to track them", count))
	}
	return slices.SortedFunc(maps.Values(p.found), func(a, b summary) int { return cmp.Compare(a.Job, b.Job) })
}
