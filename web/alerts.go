package web

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

const (
	severe = "severe"
	notice = "notice"

	alertPod = "pod" // alert kind for pods; alerts about jobs use the job's state

	alertTasks     = "tasks"
	alertMigration = "migration"
)

// An alert is a problem that needs an operator's attention.
type alert struct {
	Severity string    `json:"severity"` // "severe" or "notice"
	Kind     string    `json:"kind"`     // "store", "pod", "tasks", "migration" or a job state
	Title    string    `json:"title"`
	Detail   string    `json:"detail,omitempty"`
	Remedy   string    `json:"remedy,omitempty"`
	Since    time.Time `json:"since,omitzero"`
	Jobs     []string  `json:"jobs,omitempty"` // first few affected jobs
	Count    int       `json:"count,omitempty"`
	Times    int       `json:"times,omitempty"`   // number of consecutive failures, if the alert is about one job
	AtLeast  bool      `json:"at_least,omitzero"` // there may have been more failures than Times, and before Since
	Next     time.Time `json:"next,omitzero"`     // earliest next fire time among the affected jobs
}

// namedJobs is the maximum number of jobs or pods that an alert lists.
const namedJobs = 5

func alertOrder() []string {
	return []string{
		alertMigration, health.StateUnreadable, health.StateUnserved, health.StateOverdue, health.StateFailing, health.StateBlocked,
		alertTasks, health.StateSkipping, alertPod, "store",
	}
}

// alerts returns the cluster's problems, grouped by cause and sorted by severity. Within a
// severity, jobs come before pods and the store. Failing jobs whose next run is furthest away come
// first: a job that fires every minute may soon recover, but a nightly job has lost its night.
func (x *snapshot) alerts() []alert {
	list := []alert{}
	for _, f := range x.findings {
		list = append(list, alert{Severity: severity(f.Severe), Kind: "store", Title: "Store: " + f.Problem, Remedy: f.Remedy})
	}
	if x.migration != nil {
		f := health.Migration(x.migration, x.now)
		title, detail, _ := strings.Cut(f.Problem, "; ")
		list = append(list, alert{Severity: severity(f.Severe), Kind: alertMigration, Title: "Migration: " + title, Detail: detail, Remedy: f.Remedy, Since: x.migration.Started})
	}
	list = append(list, x.podAlerts()...)
	list = append(list, x.archiveAlerts()...)
	if x.failedTasks > 0 {
		list = append(list, x.failedTasksAlert())
	}
	list = append(list, x.stalledTaskAlerts()...)
	rank := alertOrder()
	list = append(list, x.jobAlerts()...)
	slices.SortStableFunc(list, func(a, b alert) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity), cmp.Compare(slices.Index(rank, a.Kind), slices.Index(rank, b.Kind)),
			b.Next.Truncate(time.Hour).Compare(a.Next.Truncate(time.Hour)), cmp.Compare(b.Count, a.Count))
	})
	return list
}

// digits matches numbers, which are ignored when errors are grouped.
var digits = regexp.MustCompile(`\d+`)

func (x *snapshot) jobAlerts() []alert {
	var groups []alert
	index := map[string]int{}
	for i := range x.health {
		l := &x.health[i]
		if !slices.Contains(alertOrder(), l.State) {
			continue
		}
		key := l.State + " " + digits.ReplaceAllString(l.Problem, "#")
		switch l.State {
		case health.StateSkipping:
			key = x.jobs[i].ID
		case health.StateBlocked: // the numbers are parts of job IDs
			key = l.State + " " + l.Problem + " " + l.Remedy
		}
		at, ok := index[key]
		if !ok {
			at, index[key] = len(groups), len(groups)
			groups = append(groups, alert{Severity: notice, Kind: l.State, Detail: l.Problem, Remedy: l.Remedy, Since: l.Since})
		}
		x.addToAlert(&groups[at], i)
	}
	groups = x.addCountedJobs(groups)
	for i := range groups {
		groups[i].Title = groups[i].title()
	}
	return groups
}

// addToAlert adds the i-th job to an alert for jobs with the same problem.
func (x *snapshot) addToAlert(g *alert, i int) {
	j, l := &x.jobs[i], &x.health[i]
	if x.urgent(i) {
		g.Severity = severe
	}
	if g.Count++; len(g.Jobs) < namedJobs {
		g.Jobs = append(g.Jobs, j.ID)
	}
	if !l.Since.IsZero() && l.Since.Before(g.Since) {
		g.Since = l.Since
	}
	if (l.State == health.StateFailing || l.State == health.StateUnserved) && !j.Next.IsZero() && (g.Next.IsZero() || j.Next.Before(g.Next)) {
		g.Next = j.Next
	}
	g.AtLeast = g.AtLeast || l.AtLeast
	g.Times = l.Times
	if g.Count > 1 {
		g.Times = 0
	}
}

// urgent reports whether the i-th job's problem is severe. That is the case if the problem is
// recent and is unlikely to resolve itself soon.
func (x *snapshot) urgent(i int) bool {
	j, l := &x.jobs[i], &x.health[i]
	switch l.State {
	case health.StateOverdue:
		return true
	case health.StateUnserved:
		next := explain.EarliestNext(j, x.now)
		return !next.IsZero() && next.Sub(x.now) < incidentWindow
	case health.StateBlocked: // a join without any success may still be under construction
		return len(j.Join.Succeeded) > 0
	case health.StateFailing:
		last := explain.LastFailure(j)
		return last != nil && x.now.Sub(last.Ended) < incidentWindow && (l.Times >= 3 || !x.canWait(j))
	}
	return false
}

// canWait reports whether a failed job will run again soon, or runs only when started manually.
func (x *snapshot) canWait(j *core.JobStatus) bool {
	if explain.EarliestNext(j, x.now).IsZero() && len(x.upstream[j.ID]) == 0 {
		return len(j.OnSuccess) == 0 // a failure that blocks downstream jobs cannot wait
	}
	return x.runsSoon(j, map[string]bool{})
}

// runsSoon reports whether the job's schedule or an upstream job starts it within 30 minutes.
// The argument known holds the results for the jobs that were already visited.
func (x *snapshot) runsSoon(j *core.JobStatus, known map[string]bool) bool {
	if soon, visited := known[j.ID]; visited || j.Paused != nil {
		return soon
	}
	known[j.ID] = false // ends a cycle
	next := explain.EarliestNext(j, x.now)
	soon := !next.IsZero() && next.Sub(x.now) <= 30*time.Minute || x.triggeredSoon(j, known)
	known[j.ID] = soon
	return soon
}

// triggeredSoon is [snapshot.runsSoon] for the job's upstream jobs. A join needs all of its missing
// jobs, and any other job needs only one upstream job.
func (x *snapshot) triggeredSoon(j *core.JobStatus, known map[string]bool) bool {
	var soon []string
	for _, u := range x.upstream[j.ID] {
		if i, ok := x.find(u.ID); ok && u.On != onFailure && x.runsSoon(&x.jobs[i], known) {
			soon = append(soon, u.ID)
		}
	}
	if j.Join == nil {
		return len(soon) > 0
	}
	return !slices.ContainsFunc(j.Join.Missing, func(id string) bool { return !slices.Contains(soon, id) })
}

func severity(isSevere bool) string { //nolint:revive // converts Finding.Severe
	if isSevere {
		return severe
	}
	return notice
}

func (g *alert) title() string {
	who, many := "1 job", g.Count > 1
	if many {
		who = fmt.Sprintf("%d jobs", g.Count)
	} else if len(g.Jobs) > 0 {
		who = g.Jobs[0]
	}
	pick := func(one, more string) string {
		if many {
			return who + " " + more
		}
		return who + " " + one
	}
	switch g.Kind {
	case health.StateUnserved:
		return "No pod can run " + who
	case health.StateUnreadable:
		return pick("cannot be read by this pod", "cannot be read by this pod")
	case health.StateOverdue:
		return pick("is overdue", "are overdue")
	case health.StateBlocked:
		return pick("is blocked by an upstream job", "are blocked by an upstream job")
	case health.StateSkipping:
		return pick("cannot keep up with its schedule", "cannot keep up with their schedules")
	}
	if len(g.Jobs) == 0 {
		return pick("also failed", "also failed")
	}
	if g.Times > 1 {
		return who + " failed " + explain.InARow(core.FailureStreak{Times: g.Times, AtLeast: g.AtLeast})
	}
	return pick("failed", "failed with the same error")
}
