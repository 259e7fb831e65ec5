package web

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
)

// Bounds of what one request for recent runs reads besides the snapshot.
const (
	maxHistories  = 100  // jobs whose history is read
	maxPrefixJobs = 1000 // jobs of a large cluster that are listed because they start with the filter
)

// A recentRunList is a page of the runs of all jobs.
type recentRunList struct {
	Runs  []runRow `json:"runs"`
	After string   `json:"after"` // cursor for the next page; empty on the last page
	Notes []string `json:"notes"` // the runs that even all pages together do not cover

	StoppedEarly bool `json:"stopped_early,omitempty"` // the search has reached a bound, although the page has room
	Partial      bool `json:"partial,omitempty"`       // the cluster is too large to read the history of every job
	Archive      bool `json:"archive,omitempty"`       // a pod archives its logs, and this server can look for them
}

// These notes describe what a list of recent runs covers.
const (
	noteRecentRuns = "This list shows the recent history of each job, and failures from up to 24 hours ago. " +
		"To see a task, or a run with a different payload, enter its whole ID as the job."
	noteLargeCluster = "Most successful runs are missing, because the cluster has more than 10,000 jobs. " +
		"The list covers unusual, running and upcoming jobs, and the first 1,000 whose IDs start with the job filter."
)

// recentRuns serves one page of the live runs and the outcomes of all jobs.
func (q *request) recentRuns() (any, error) {
	limit, badLimit := q.limit(100, 1000)
	filter, badFilter := q.runFilter()
	after, badCursor := parseRunPosition(q.query.Get("after"))
	if err := errors.Join(badLimit, badFilter, badCursor); err != nil {
		return nil, err
	}
	x, err := q.snapshot()
	if err != nil {
		return nil, err
	}

	list := &recentRunList{Runs: []runRow{}, Notes: []string{noteRecentRuns}, Partial: x.Survey.Census != nil}
	list.Archive = q.api.opts.Archive != nil && slices.ContainsFunc(x.Pods, func(p core.Pod) bool { return p.Archive != nil })
	if list.Partial {
		list.Notes = []string{noteLargeCluster, noteRecentRuns}
	}
	runs := newRunCollector(x, filter, after)
	if err := q.collectRuns(x, runs); err != nil {
		return nil, err
	}
	err = q.fillRunList(list, runs, limit)
	list.StoppedEarly = list.After != "" && len(list.Runs) < limit
	return list, err
}

// collectRuns adds each job once, from the most complete source that has it.
func (q *request) collectRuns(x *snapshot, runs *runCollector) error {
	name := q.query.Get("job")
	added := map[string]bool{}
	if name != "" {
		job, err := q.historyOf(name)
		if err != nil {
			return err
		}
		runs.addJob(&job, func(*core.Outcome) bool { return false })
		added[job.ID] = true
	}
	if name != "" && x.Survey.Census != nil {
		// With the client's own access, the limit would not count the jobs outside its scope.
		ctx := admin.WithAccess(q.Context(), everything(false))
		for job, err := range q.api.s.Jobs(ctx, core.JobQuery{Prefix: name, Limit: maxPrefixJobs, SkipTasks: true}) {
			if err != nil {
				return err
			}
			if !added[job.ID] && q.user.access.AllowsJob(admintype.RoleViewer, &job.Job) {
				runs.addJob(&job, summaryIsPartial)
				added[job.ID] = true
			}
		}
	}
	for i := range x.Jobs {
		if !added[x.Jobs[i].ID] {
			runs.addJob(&x.Jobs[i], summaryIsPartial)
		}
	}
	runs.finish()
	return nil
}

// historyOf reads a job with the details of its outcomes. To save memory, it keeps only the last line of
// a failure's output, which alerts show as part of the error. The status is empty if the client can see no
// such job.
func (q *request) historyOf(id string) (core.JobStatus, error) {
	job, err := q.api.s.Inspect(q.Context(), id)
	if errors.Is(err, core.ErrNotFound) || errors.Is(err, core.ErrForbidden) || errors.Is(err, core.ErrMigrated) {
		return core.JobStatus{}, nil
	}
	for i := range job.Recent {
		o := &job.Recent[i]
		var last string
		if o.Error != "" {
			last = explain.LastLine(explain.Tail(o.Output, o.Wrote))
		}
		o.Output, o.Attempts = strings.Clone(explain.Brief(last)), jobtype.Attempts{}
	}
	return job, err
}

// fillRunList reads the details of the candidates in order, and lists those that match.
func (q *request) fillRunList(list *recentRunList, runs *runCollector, limit int) error {
	read := map[string]bool{}
	details := map[core.Trigger]*core.Outcome{}
	for _, run := range runs.candidates {
		id := run.outcome.Job
		mustRead := run.partial && !read[id]
		if len(list.Runs) == limit || mustRead && len(read) == maxHistories {
			return nil
		}
		if mustRead {
			job, err := q.historyOf(id)
			if err != nil {
				return err
			}
			read[id] = true
			for i := range job.Recent {
				details[job.Recent[i].Trigger] = &job.Recent[i]
			}
		}

		o := run.outcome
		if run.partial {
			o = cmp.Or(details[o.Trigger], o)
		}
		if runs.filter.matches(o) {
			list.Runs = append(list.Runs, runRowOf(o, run.state))
		}
		list.After = run.position.String()
	}
	if !runs.truncated {
		list.After = ""
	}
	return nil
}
