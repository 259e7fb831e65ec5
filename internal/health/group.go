package health

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
)

// A Group combines the problems of jobs or pods that have the same kind, severity, cause and runbook,
// for display. The embedded Problem is the first of them, with the earliest times and the total Count.
// It has a description only if all jobs share it.
type Group struct {
	Problem

	Subjects []string // omits the jobs that were only counted
	Mixed    bool     // the causes differ

	remediesDiffer bool
}

// numbers matches numbers and durations, which are ignored when causes are compared.
var numbers = regexp.MustCompile(`(\d[\d.]*(ms|µs|h|m|s)?)+`)

type groupKey struct {
	kind     Kind
	severity Severity
	cause    string
	runbook  string
}

func keyOf(p *Problem) groupKey {
	key := groupKey{kind: p.Kind, severity: p.Severity, cause: p.Cause, runbook: p.Runbook}
	switch area := p.Kind.Area(); {
	case area == AreaCluster, area == AreaTasks:
		key.cause += p.Subject
	case slices.Contains([]Kind{JobFailing, JobSkipping, PodSilent, PodFull, PodStuck}, p.Kind):
		key.cause = numbers.ReplaceAllString(p.Cause, "#")
	}
	return key
}

// Groups combines problems and sorts them by urgency. Among failing jobs, those whose next run is
// furthest away come first, because a frequent job may soon recover whereas a nightly job cannot.
//
// maxGroups limits the groups of jobs of one kind and severity. The remaining jobs share one more.
func Groups(problems []Problem, maxGroups int) []Group {
	var groups []Group
	index, groupsOfKind := map[groupKey]int{}, map[groupKey]int{}
	for i := range problems {
		p := problems[i]
		key, kind := keyOf(&p), groupKey{kind: p.Kind, severity: p.Severity}
		if _, known := index[key]; !known && p.Kind.Area() == AreaJobs && groupsOfKind[kind] >= maxGroups {
			key = kind
			p.Cause, p.Remedy = "the causes differ", Advise("see each cause ", withWhyOfEach())
			p.Runbook = ""
		}
		if _, known := index[key]; !known {
			index[key] = len(groups)
			groupsOfKind[kind]++
			groups = append(groups, Group{Problem: p, Mixed: key == kind})
			groups[index[key]].Count, groups[index[key]].Jobs = 0, nil
		}
		groups[index[key]].add(&p)
	}

	slices.SortStableFunc(groups, func(a, b Group) int {
		return cmp.Or(
			cmp.Compare(b.Severity, a.Severity),
			cmp.Compare(a.Kind.rank(), b.Kind.rank()),
			b.Next.Truncate(time.Hour).Compare(a.Next.Truncate(time.Hour)),
			cmp.Compare(b.Count, a.Count),
		)
	})
	return groups
}

func (g *Group) add(p *Problem) {
	if g.Count > 0 {
		g.Times = 0
	}
	if p.Description != g.Description {
		g.Description = ""
	}
	if !g.remediesDiffer && p.Remedy.String() != g.Remedy.String() {
		g.remediesDiffer = true
		g.Remedy = Advise(g.Remedy, "; ", remedyForOthers(p.Kind))
	}
	if p.Subject != "" {
		g.Subjects = append(g.Subjects, p.Subject)
	}
	g.Count += max(p.Count, 1)
	g.Jobs = append(g.Jobs, p.Jobs...)
	g.AtLeast = g.AtLeast || p.AtLeast
	g.Since = explain.Earliest(g.Since, p.Since)
	g.Next = explain.Earliest(g.Next, p.Next)
}

func remedyForOthers(kind Kind) Remedy {
	if kind.Area() == AreaJobs {
		return Advise("for each other job, ", whyOfEach(), " shows its remedy")
	}
	return Advise("do the same for the others")
}

// Title returns a headline such as "backup is overdue" or "3 pods are full".
func (g *Group) Title() string {
	info := &kinds[g.Kind.rank()]
	title := info.title
	if g.Count > 1 {
		title = cmp.Or(info.plural, title)
	}
	if g.Times > 1 {
		title += " " + explain.InARow(jobtype.FailureStreak{Times: g.Times, AtLeast: g.AtLeast})
	}
	if g.AtLeast && info.area == AreaTasks && strings.HasPrefix(title, "%s") {
		title = "At least " + title
	}
	return strings.Replace(title, "%s", g.who(), 1)
}

func (g *Group) who() string {
	switch area := g.Kind.Area(); {
	case area == AreaTasks:
		return plural(g.Count, "task")
	case area == AreaPods && g.Count == 1:
		return "Pod " + g.Subject
	case area == AreaPods:
		return plural(g.Count, "pod")
	case g.Count == 1 && g.Subject != "":
		return g.Subject
	}
	return plural(g.Count, "job")
}
