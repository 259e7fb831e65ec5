package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/tracelabel"
)

// overdueName returns the name of the summary of an overdue task. It differs from the name of the
// handler's failed tasks, so that one recovery does not resolve the other incident.
func overdueName(j *core.JobStatus) string {
	return fmt.Sprintf("%s (queue %s)", patternOf(j), cmp.Or(j.Queue, core.DefaultQueue))
}

// addHiddenTasks adds the tasks that were overdue at the last check and still are. The survey omits
// them if it has filled up with older entries.
func (n *Notifier) addHiddenTasks(ctx context.Context, m *state, x *snapshot) error {
	missing := maps.Clone(m.Summaries)
	for i := range x.tasks {
		delete(missing, overdueName(&x.tasks[i].Oldest))
	}
	judge := health.Judge{Now: x.now, Pods: x.pods}
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		a := missing[name]
		if a.Example == "" {
			continue
		}
		j, err := n.s.Job(ctx, a.Example)
		if err != nil && !errors.Is(err, core.ErrNotFound) {
			return err
		}
		if err != nil || j.Paused != nil || len(j.Pending) > 0 && !explain.IsWaiting(&j.Pending[0]) {
			continue
		}
		if h := judge.StalledTask(&j); !h.Since.IsZero() && h.Since.Before(m.LastCheck) && (j.Group == "" || h.State != Overdue) {
			x.tasks = append(x.tasks, core.OverdueTasks{Oldest: j, Count: 1})
		}
	}
	return nil
}

// isMild reports whether tasks, the oldest of which has the given health, are only briefly late.
func isMild(oldest *health.Health, now time.Time) bool {
	return oldest.State == Overdue && now.Sub(oldest.Since) < health.LongWait
}

// overdueTasks returns one summary for each group of due tasks that no pod has claimed.
func (x *snapshot) overdueTasks() []summary {
	judge := health.Judge{Now: x.now, Pods: x.pods}
	var found []summary
	for i := range x.tasks {
		j, count := &x.tasks[i].Oldest, x.tasks[i].Count
		if j.Labels[LabelNotify] == off {
			continue
		}
		h := judge.StalledTask(j)
		found = append(found, summary{delay: gracePeriod, mild: isMild(&h, x.now), example: j.ID, Notice: Notice{
			Job: overdueName(j), Kind: h.State, Remedy: h.Remedy, Since: h.Since, Tasks: count, Link: "tasks",
			Labels: tracelabel.Without(j.Labels), about: subjectOf(&j.Job),
			Problem: fmt.Sprintf("at least %d due; the oldest is %s: %s", count, j.ID, explain.Brief(h.Problem)),
		}})
	}
	slices.SortStableFunc(found, func(a, b summary) int { return cmp.Compare(a.Job, b.Job) })
	return found
}
