package notify

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/base/lazymap"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

const (
	lateIncident = time.Minute // how long after its end time an incident may be written

	failedTaskPages = 3   // pages of [core.MaxBatch] failed tasks that one check reads
	maxNewFailures  = 200 // newly failed tasks that a check reads while a pass is unfinished
	maxNewPerGroup  = 10
)

// A taskGroup summarizes the failed tasks of one handler that one receiver selects. The runs with a
// custom payload form one group for each original job instead.
type taskGroup struct {
	Total int `json:"n"`
	Fresh int `json:"new,omitempty"` // failures since the last notice

	// These fields describe the latest failure.
	ID     string            `json:"id"`
	Ended  time.Time         `json:"t"`
	Labels map[string]string `json:"l,omitempty"`

	partial bool // the counts are lower bounds
}

// taskGroups holds groups by receiver and by the pattern of their IDs.
type taskGroups map[string]map[string]*taskGroup

// A taskPass is one read of all failed tasks. It spans several checks if there are many.
type taskPass struct {
	Began  time.Time  `json:"began"`
	After  string     `json:"after,omitempty"` // cursor of the next page; empty once the pass has finished
	Groups taskGroups `json:"groups"`

	news taskGroups // the latest failures, if the pass spans several checks
}

// readTasks continues to read and group the failed tasks. It reads a bounded number of records.
func (n *Notifier) readTasks(ctx context.Context, m *state, x *snapshot) (*taskPass, error) {
	pass := cmp.Or(m.TaskPass, &taskPass{Began: x.Now, Groups: taskGroups{}})
	for range failedTaskPages {
		tasks, next, err := n.s.TaskPage(ctx, core.TaskQuery{State: core.TaskFailed, After: pass.After, Limit: core.MaxBatch, Brief: true})
		if err != nil {
			return nil, err
		}
		for i := range tasks {
			pass.Groups.add(&tasks[i], n.config.Receivers, m, x)
		}
		if pass.After = next; next == "" {
			break
		}
	}
	if m.TaskPass != nil || pass.After != "" {
		if err := n.readNewFailures(ctx, m, x, pass); err != nil {
			return nil, err
		}
	}
	if m.TaskPass = pass; pass.After == "" {
		m.TaskPass = nil
	}
	return pass, nil
}

// readNewFailures groups a few of the latest failures of each handler, so that a handler's first
// failure does not wait for the end of a long pass.
func (n *Notifier) readNewFailures(ctx context.Context, m *state, x *snapshot, pass *taskPass) error {
	pass.news = taskGroups{}
	read, perGroup := 0, map[string]int{}
	for _, id := range x.failed {
		group, _, _ := strings.Cut(id, jobfield.TaskMark)
		if perGroup[group]++; !mayBeTask(id) || perGroup[group] > maxNewPerGroup || read == maxNewFailures {
			continue
		}
		read++
		switch j, err := n.s.Job(ctx, id); {
		case errors.Is(err, core.ErrNotFound):
		case err != nil:
			return err
		case j.IsTask() && explain.TaskFailed(&j):
			pass.news.add(&j, n.config.Receivers, m, x)
		}
	}
	return nil
}

func mayBeTask(id string) bool {
	return strings.Contains(id, jobfield.TaskMark) || strings.Contains(id, health.RunOfInfix)
}

// add counts a failed task for each receiver that selects it.
func (all taskGroups) add(j *core.JobStatus, receivers []Receiver, m *state, x *snapshot) {
	if m.Alerts[j.ID] != nil || m.Summaries[j.ID] != nil || x.hasSummary(j.ID) || j.Labels[LabelNotify] == off {
		return
	}
	var ended time.Time
	if o := explain.TaskOutcome(j); o != nil {
		ended = o.Ended
		if o.Kind == core.Lost && x.Now.Sub(ended) < health.Silence {
			return // a pod may be about to report that the task crashes its pods
		}
	}
	pattern := health.TaskPattern(j)
	for i := range receivers {
		name := receivers[i].Name
		if !receivers[i].matches(subjectOf(&j.Job), j.Labels) {
			continue
		}
		g := all[name][pattern]
		if g == nil {
			g = &taskGroup{}
			all[name] = lazymap.Set(all[name], pattern, g)
		}
		if g.Total++; ended.After(m.Tasks[name][pattern].Latest) {
			g.Fresh++
		}
		if !ended.Before(g.Ended) {
			g.ID = j.ID
			g.Ended = ended
			g.Labels = jobfield.WithoutTrace(j.Labels)
		}
	}
}
