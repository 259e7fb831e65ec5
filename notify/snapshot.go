package notify

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// These limits bound what one check reads in addition to the survey, if the store has more than
// [admin.MaxSurvey] jobs.
const (
	scanJobs    = 3000 // jobs of the rolling scan
	includeJobs = 1000 // jobs with an alert, jobs with an expired timer, and jobs that have just failed; each
)

// A snapshot holds the jobs and pods that one check has read.
type snapshot struct {
	*health.Cluster

	tasks   []health.Problem
	cluster []health.Problem // of the pods and the store
	failed  []string         // IDs of the jobs and tasks that failed since about the last check, newest first
	subset  *subset          // nil if jobs holds every job

	tasksErr error // if it is set, the problems of tasks are unknown
}

// A scanState holds the positions of the reads that span several checks.
type scanState struct {
	Job   string `json:"job,omitempty"`   // last job of the rolling scan
	Alert string `json:"alert,omitempty"` // last job that was read because of its alert
	Timer string `json:"timer,omitempty"` // last job that was read because of its expired timer

	// These fields count the jobs for which the state had no room, in the current and in the previous
	// pass of the rolling scan.
	Untracked       int `json:"untracked,omitempty"`
	UntrackedBefore int `json:"untracked_before,omitempty"`
}

// readSnapshot reads the pods, the overdue tasks and the jobs. In a large store it reads a subset of
// the jobs.
func (n *Notifier) readSnapshot(ctx context.Context, m *state) (*snapshot, error) {
	failed, err := n.recentFailures(ctx, m.LastCheck) // read first, so that the other results are newer
	if err != nil {
		return nil, err
	}
	include := m.watchedJobs(failed)
	v, err := n.s.Survey(ctx, admin.SurveyQuery{Include: include})
	if err != nil {
		return nil, err
	}
	x := &snapshot{Cluster: health.NewCluster(v), failed: failed}
	x.Open = m.openProblems(v)
	if v.Census == nil {
		m.Scan = scanState{}
	} else {
		x.subset = newSubset(x.Cluster, include, m.Summaries)
		if err := n.scan(ctx, &m.Scan, x); err != nil {
			return nil, err
		}
	}
	if err := x.ReadJoins(ctx, n.s, includeJobs); err != nil {
		return nil, err
	}
	n.checkStore(ctx, m, x)
	x.cluster = x.ClusterProblems()
	x.tasksErr = errors.Join(n.replaceExamples(ctx, x.Open), x.ReadTasks(ctx, n.s))
	if x.tasksErr == nil {
		x.tasks = x.TaskProblems()
	}
	return x, nil
}

// checkStore adds the store's report if it is due. A report that explains other problems stays due, so
// that no check mistakes them for separate ones.
func (n *Notifier) checkStore(ctx context.Context, m *state, x *snapshot) {
	if x.Now.Sub(m.StoreChecked).Abs() <= health.StoreCheckInterval-checkInterval/2 {
		x.StoreUnread = true
		return
	}
	report, err := health.ReadStore(ctx, n.s, health.CheckOf(n.store))
	x.Store = report
	x.StoreUnread = err != nil // the other problems are reported anyway
	if !report.BlocksPods() {
		m.StoreChecked = x.Now
	}
}

// recentFailures returns the IDs of the jobs and tasks that have failed since the last check, newest
// first. The size of the incident log bounds its cost.
func (n *Notifier) recentFailures(ctx context.Context, lastCheck time.Time) ([]string, error) {
	if lastCheck.IsZero() {
		return nil, nil
	}
	var ids []string
	seen := map[string]bool{}
	for o, err := range n.s.Outcomes(ctx, core.OutcomeQuery{Since: lastCheck.Add(-lateIncident), Brief: true}) {
		if err != nil {
			return nil, err
		}
		if explain.Bad(o.Kind) && !seen[o.Job] {
			ids, seen[o.Job] = append(ids, o.Job), true
		}
	}
	return ids, nil
}

// watchedJobs returns the jobs that a check must read even if the survey does not consider them
// notable.
func (m *state) watchedJobs(failed []string) []string {
	var alerts, timers, fresh []string
	for id, c := range m.Alerts {
		if c.open() {
			alerts = append(alerts, id)
		}
	}
	for id, s := range m.Successes {
		if !m.Alerts[id].open() && m.LastCheck.Add(checkInterval).Sub(s.At) >= s.Limit {
			timers = append(timers, id)
		}
	}
	for _, id := range failed {
		if len(fresh) < includeJobs && !m.Alerts[id].open() && !strings.Contains(id, jobfield.TaskMark) {
			fresh = append(fresh, id)
		}
	}
	return slices.Concat(rotate(alerts, &m.Scan.Alert), rotate(timers, &m.Scan.Timer), fresh)
}

// rotate returns up to includeJobs of the IDs. Successive calls with the same cursor return all of
// them in turn.
func rotate(ids []string, cursor *string) []string {
	if len(ids) <= includeJobs {
		*cursor = ""
		return ids
	}
	slices.Sort(ids)
	i, found := slices.BinarySearch(ids, *cursor)
	if found {
		i++
	}
	ids = slices.Concat(ids[i:], ids[:i])[:includeJobs]
	*cursor = ids[includeJobs-1]
	return ids
}

// scan adds the next jobs of the rolling scan to the snapshot.
func (n *Notifier) scan(ctx context.Context, at *scanState, x *snapshot) error {
	x.Jobs = slices.Clone(x.Jobs) // the rules may hold pointers into the survey
	if at.Job == "" {
		at.Untracked, at.UntrackedBefore = 0, at.Untracked
	}
	for j, err := range n.s.Jobs(ctx, core.JobQuery{After: at.Job, Limit: scanJobs, SkipTasks: true}) {
		if err != nil {
			return err
		}
		if at.Job, x.subset.scanned[j.ID] = j.ID, true; !x.subset.read[j.ID] {
			x.Jobs, x.subset.read[j.ID] = append(x.Jobs, j), true
		}
	}
	if len(x.subset.scanned) < scanJobs {
		at.Job = ""
	}
	slices.SortFunc(x.Jobs, func(a, b core.JobStatus) int { return cmp.Compare(a.ID, b.ID) })
	return nil
}
