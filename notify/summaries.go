package notify

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// A summary is a problem that is not about a single job.
type summary struct {
	Notice // Job holds the name of the summary

	delay   time.Duration   // how long the problem must last before it is reported
	backlog *health.Problem // set if the summary is about tasks that wait for a pod or are being retried
}

// A summaryAlert tracks a summary.
type summaryAlert struct {
	Seen      time.Time         `json:"s"`
	Kinds     []string          `json:"k,omitempty"` // kinds of notices that were reported
	Receivers []string          `json:"r,omitempty"` // receivers to notify of the recovery
	Labels    map[string]string `json:"l,omitempty"`
	Link      string            `json:"u,omitempty"`
	Example   string            `json:"e,omitempty"` // ID of a task
	Queue     string            `json:"q,omitempty"` // empty if the summary is not about one queue

	// Version 0.4.0 drops these fields.
	Problem health.Kind `json:"p,omitempty"`
	Minor   bool        `json:"minor,omitempty"` // no reported notice was severe
	Tasks   int         `json:"n,omitempty"`     // as reported
	Scan    backlogScan `json:"scan,omitzero"`
}

// reportSummaries queues a notice for each summary that is new, has become severe or has ended.
func (n *Notifier) reportSummaries(ctx context.Context, m *state, found []summary, x *snapshot) {
	now := x.Now.UTC()
	before := m.Summaries
	m.Summaries = map[string]*summaryAlert{}
	var notices []Notice
	for i := range found {
		s := &found[i]
		if m.Summaries[s.Job] != nil || x.freezes(s.Kind, s.about.queue) {
			continue
		}
		a := cmp.Or(before[s.Job], &summaryAlert{Seen: now})
		delete(before, s.Job)
		m.Summaries[s.Job] = a
		s.Link = n.link(s.Link)
		s.Since, s.Detected = cmp.Or(s.Since, a.Seen).UTC(), now
		if a.update(s, now) {
			notices = append(notices, s.Notice)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(before)) {
		switch a := before[name]; {
		case n.mayContinue(ctx, name, a, x):
			m.Summaries[name] = a
		case len(a.Receivers) > 0:
			notices = append(notices, a.recoveries(name, now)...)
		}
	}
	n.enqueue(m, notices)
	m.checkErr = errors.Join(m.checkErr, n.scanBacklog(ctx, m, found, x))
}

// recoveries returns a notice for each receiver, with the labels by which the alert reached it.
func (a *summaryAlert) recoveries(name string, now time.Time) (notices []Notice) {
	for _, receiver := range a.Receivers {
		notice := Notice{Job: name, Kind: Recovered, Since: now, Detected: now, Labels: a.Labels, Link: a.Link, receivers: []string{receiver}}
		if labels, found := a.Scan.Labels[receiver]; found {
			notice.Labels = labels
		}
		if strings.HasPrefix(name, "* (") {
			notice.Problem = "any jobs that still have the problem are reported one by one"
		}
		notices = append(notices, notice)
	}
	return notices
}

// update records the current form of a summary, and reports whether a notice is due.
func (a *summaryAlert) update(s *summary, now time.Time) bool {
	a.Problem = health.Kind(s.ProblemKind)
	a.Example = s.about.id
	a.Queue = s.about.queue
	known, minor := slices.Contains(a.Kinds, s.Kind), s.Severity == string(health.Notice)
	early := now.Sub(a.Seen) < s.delay-time.Second // jitter must not make the notice wait for another reading
	if known && (minor || !a.Minor) || early {
		return false
	}
	if !known {
		a.Kinds = append(a.Kinds, s.Kind)
	}
	a.Scan.restart(a.Receivers)
	a.Minor = minor
	a.Tasks = s.Tasks
	a.Labels = s.Labels
	a.Link = s.Link
	return true
}

// freezes reports whether a migration, a hold or a blocked store keeps a summary with the given kind of
// notice and queue from being opened or resolved. Work is then expected to be missing or to wait.
func (x *snapshot) freezes(kind, queue string) bool {
	stopped := x.Store.BlocksPods() || slices.ContainsFunc(x.Holds, func(h core.Hold) bool { return h.Covers(queue) })
	return x.Migrating && kind != Degraded || stopped && (kind == Overdue || kind == Unserved)
}

// mayContinue reports whether it is too early to resolve an alert whose problem this check has not found.
// In particular, pods forget their attempts and the trend of a backlog when they restart.
func (n *Notifier) mayContinue(ctx context.Context, name string, a *summaryAlert, x *snapshot) bool {
	switch {
	case slices.Contains(health.StoreKinds(), a.Problem):
		return !x.storeChecked
	case x.tasksErr != nil && mayBeTask(name):
		return true
	case len(a.Kinds) == 0:
		return false
	case slices.ContainsFunc(a.Kinds, func(kind string) bool { return x.freezes(kind, a.Queue) }):
		return true
	case a.Problem == health.TasksGrowing:
		return slices.ContainsFunc(x.Backlogs(), func(b health.Backlog) bool { return health.TasksName(b.Oldest) == name && b.Count >= a.Tasks })
	case a.Problem == health.TaskCrashes: // until the task is deleted or succeeds
		task, err := n.s.Job(ctx, a.Example)
		return !errors.Is(err, core.ErrNotFound) && (err != nil || len(task.Pending) > 0 || explain.TaskFailed(&task))
	case a.Problem == health.TasksFailing:
		return slices.ContainsFunc(x.tasks, func(p health.Problem) bool { return p.Subject == name }) || n.stillFailing(ctx, a.Example, x)
	}
	return false
}

// stillFailing reports whether a task is being retried and no pod reports a later success of its handler.
func (n *Notifier) stillFailing(ctx context.Context, id string, x *snapshot) bool {
	task, err := n.s.Job(ctx, id)
	if err != nil || len(task.Pending) == 0 {
		return err != nil && !errors.Is(err, core.ErrNotFound)
	}
	failure := explain.LastFailedAttempt(&task)
	laterSuccess := func(a core.Activity) bool {
		return a.Tasks && a.Handler == task.Handler && a.Queue == subjectOf(&task.Job).queue && a.Succeeded.After(failure.Ended)
	}
	return failure != nil && !slices.ContainsFunc(x.Survey.Activity, laterSuccess)
}
