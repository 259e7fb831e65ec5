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
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/health"
)

// A summary is a problem that is not about a single job.
type summary struct {
	Notice // Job holds the name of the summary

	delay   time.Duration   // how long the problem must last before it is reported
	backlog *health.Problem // set if the summary is about tasks that wait for a pod or are being retried

	lastFailure time.Time // set if further failures cause reminders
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

	Problem health.Kind `json:"p,omitempty"`
	Minor   bool        `json:"minor,omitempty"` // no reported notice was severe
	Tasks   int         `json:"n,omitempty"`     // as reported
	Scan    backlogScan `json:"scan,omitzero"`

	Reported time.Time `json:"at,omitzero"` // when the latest notice was created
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
		notice.Problem = howItEnded(a.Problem)
		if strings.HasPrefix(name, "* (") {
			notice.Problem = "any jobs that still have the problem are reported one by one"
		}
		notices = append(notices, notice)
	}
	return notices
}

// howItEnded explains the recovery of a problem that can also end without a repair.
func howItEnded(kind health.Kind) string {
	switch kind { //nolint:exhaustive // the other recoveries need no explanation
	case health.PodSilent:
		return "the pod is back, or the other pods have removed it and recovered its runs"
	case health.PodFailing:
		return "the pod works again, or was cordoned or removed"
	case health.JobRunFailed:
		return "the failed runs were repeated successfully, or dismissed"
	}
	return ""
}

// update records the current form of a summary, and reports whether a notice is due.
func (a *summaryAlert) update(s *summary, now time.Time) bool {
	a.Problem = health.Kind(s.ProblemKind)
	a.Example = s.about.id
	a.Queue = s.about.queue
	known, minor := slices.Contains(a.Kinds, s.Kind), s.Severity == string(health.Notice)
	early := now.Sub(a.Seen) < s.delay-time.Second // jitter must not make the notice wait for another reading
	reminds := s.lastFailure.After(a.Reported) && now.Sub(a.Reported) >= reminderInterval
	becameSevere := a.Minor && !minor
	if due := !known || becameSevere || reminds; early || !due {
		return false
	}
	if !known {
		a.Kinds = append(a.Kinds, s.Kind)
	}
	a.Scan.restart(a.Receivers)
	a.Reported = now
	a.Minor = minor
	a.Tasks = s.Tasks
	a.Labels = s.Labels
	a.Link = s.Link
	return true
}

// freezes reports whether a migration, a hold or a blocked store keeps a summary with the given kind of
// notice and queue from being opened or resolved. Work is then expected to be missing or to wait.
func (x *snapshot) freezes(kind, queue string) bool {
	stopped := x.Store.BlocksPods() || slices.ContainsFunc(x.Holds, func(h admintype.Hold) bool { return h.Covers(queue) })
	return x.Migrating && kind != Degraded || stopped && (kind == Overdue || kind == Unserved)
}

// mayContinue reports whether it is too early to resolve an alert whose problem this check has not found.
func (n *Notifier) mayContinue(ctx context.Context, name string, a *summaryAlert, x *snapshot) bool {
	switch {
	case x.isOpen(name), x.StoreUnread && slices.Contains(health.StoreKinds(), a.Problem), x.tasksErr != nil && mayBeTask(name):
		return true
	case len(a.Kinds) == 0:
		return false
	case slices.ContainsFunc(a.Kinds, func(kind string) bool { return x.freezes(kind, a.Queue) }):
		return true
	case a.Problem == health.StoreMembers:
		return !a.Minor && x.Store.LacksVoters()
	case a.Problem == health.JobRunFailed: // the job may be paused, or missing from the survey of a large store
		j, err := n.s.Job(ctx, a.Example)
		return !errors.Is(err, core.ErrNotFound) && (err != nil || len(j.IrregularFailures) > 0 && j.Labels[LabelNotify] != off)
	}
	return slices.ContainsFunc(x.tasks, func(p health.Problem) bool { return p.Subject == name }) // it has turned into a notice
}
