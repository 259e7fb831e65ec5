package notify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/lazymap"
	"github.com/belfry-io/belfry/internal/health"
)

// taskInterval is the minimum time between two failure notices about one group of tasks.
const taskInterval = 15 * time.Minute

// A taskAlert records what one receiver was told about one [taskGroup].
type taskAlert struct {
	Latest   time.Time `json:"f,omitzero"`  // end time of the latest reported failure
	Count    int       `json:"n,omitempty"` // number of reported tasks that are still failed
	Reported time.Time `json:"t,omitzero"`  // time of the last failure notice
	Open     bool      `json:"o,omitempty"` // no recovery notice has followed that notice
}

// taskAlerts holds alerts by receiver and by the pattern of the tasks' IDs.
type taskAlerts map[string]map[string]taskAlert

// A taskCheck is one comparison of the failed tasks with the alerts.
type taskCheck struct {
	n        *Notifier
	now      time.Time
	first    bool      // there was no earlier check
	deadline time.Time // afterwards, notices are sent without the cause of the failure
}

// reportTasks queues a notice for each group of tasks that has new failures or has recovered.
func (n *Notifier) reportTasks(ctx context.Context, m *state, pass *taskPass, now time.Time) {
	c := taskCheck{n: n, now: now.UTC(), first: m.LastCheck.IsZero(), deadline: time.Now().Add(phaseTime)}
	if pass.After == "" {
		c.reportPass(ctx, m, pass)
	}
	for name, groups := range pass.news {
		for _, pattern := range slices.Sorted(maps.Keys(groups)) {
			c.reportNew(ctx, m, name, pattern, groups[pattern])
		}
	}
}

// reportNew reports the latest failures of a group that has no open alert. The end of the pass
// reports all other changes.
func (c *taskCheck) reportNew(ctx context.Context, m *state, receiver, pattern string, g *taskGroup) {
	a := m.Tasks[receiver][pattern]
	if a.Open || g.Fresh == 0 || !g.Ended.After(a.Latest) {
		return
	}
	g.Total, g.partial = a.Count+g.Fresh, true
	m.push(receiver, c.evaluate(ctx, pattern, &a, g))
	m.Tasks = lazymap.Set(m.Tasks, receiver, lazymap.Set(m.Tasks[receiver], pattern, a))
}

// reportPass compares the alerts with a complete pass over the failed tasks.
func (c *taskCheck) reportPass(ctx context.Context, m *state, pass *taskPass) {
	n, now, groups, before := c.n, c.now, pass.Groups, m.Tasks
	m.Tasks = taskAlerts{}
	for i := range n.config.Receivers {
		name := n.config.Receivers[i].Name
		patterns := slices.AppendSeq(slices.Collect(maps.Keys(groups[name])), maps.Keys(before[name]))
		slices.Sort(patterns)
		alerts := map[string]taskAlert{}
		var notices []Notice
		for _, pattern := range slices.Compact(patterns) {
			a, g := before[name][pattern], cmp.Or(groups[name][pattern], &taskGroup{})
			if pass.news != nil && !a.Reported.Before(pass.Began) { // the pass may have missed the reported tasks
				alerts[pattern] = a
				continue
			}
			notices = append(notices, c.evaluate(ctx, pattern, &a, g)...)
			if g.Total > 0 || now.Sub(a.Reported) < taskInterval {
				alerts[pattern] = a
			}
		}
		if len(alerts) > 0 {
			m.Tasks[name] = alerts
		}
		m.push(name, notices)
	}
}

// evaluate updates the alert of one group and returns the notice to send, if there is one.
func (c *taskCheck) evaluate(ctx context.Context, pattern string, a *taskAlert, g *taskGroup) []Notice {
	// A failure that was written late can be older than a reported one. It still raises the total.
	fresh := max(g.Fresh, g.Total-a.Count)
	a.Count = g.Total - fresh
	notice := Notice{Job: pattern, Kind: Recovered, Since: c.now, Detected: c.now, Labels: g.Labels, Link: c.n.link("tasks")}
	switch {
	case fresh > 0 && c.now.Sub(a.Reported) < taskInterval:
		return nil // a later check reports these failures
	case fresh > 0 && c.first && c.now.Sub(g.Ended) > staleFailureAge:
		a.Latest, a.Count = g.Ended, g.Total
		return nil
	case fresh > 0:
		*a = taskAlert{Latest: g.Ended, Count: g.Total, Reported: c.now, Open: true}
		notice.Kind, notice.Tasks, notice.Since = Failing, fresh, g.Ended.UTC()
		notice.ProblemKind, notice.Severity = string(health.TasksFailed), string(health.FailedTasksSeverity)
		notice.Problem, notice.Output = c.describe(ctx, g, fresh)
		notice.Remedy = health.FailedTasksRemedy(g.ID).String()
	case a.Open && g.Total == 0:
		a.Open, notice.Problem = false, "no failed tasks are left"
	case a.Open && c.corrected(ctx, pattern, g):
		a.Open, notice.Problem = false, "a later run with a custom payload succeeded"
	default:
		return nil
	}
	return []Notice{notice}
}

// describe returns the number of failed tasks and an example, with its output.
func (c *taskCheck) describe(ctx context.Context, g *taskGroup, fresh int) (text, output string) {
	text = "task " + g.ID
	if g.Total > 1 {
		text = fmt.Sprintf("%d failed tasks (%d new); the latest is %s", g.Total, fresh, g.ID)
	}
	if g.partial && g.Total > 1 {
		text = "at least " + text
	}
	if time.Now().After(c.deadline) {
		return text, ""
	}
	cause, output := c.n.causeOf(ctx, g.ID)
	return strings.TrimSuffix(text+": "+cause, ": "), output
}

// corrected reports whether the group holds runs with a custom payload, and another such run of the
// same job has succeeded since the latest failure.
func (c *taskCheck) corrected(ctx context.Context, pattern string, g *taskGroup) bool {
	of, ok := strings.CutSuffix(pattern, core.TaskID(health.RunOfInfix, "*"))
	if !ok || time.Now().After(c.deadline) {
		return false
	}
	j, err := c.n.s.Job(ctx, of)
	return err == nil && slices.ContainsFunc(j.Recent, func(o core.Outcome) bool { // after an error, the next check tries again
		return o.Job != of && o.Kind == core.Succeeded && o.Ended.After(g.Ended)
	})
}
