package web

import (
	"cmp"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// A jobList is a page of jobs.
type jobList struct {
	Jobs   []jobRow       `json:"jobs"`
	Total  int            `json:"total"`  // number of matching jobs on all pages
	States map[string]int `json:"states"` // number of jobs in each state, ignoring the filter's "is:" terms
	After  string         `json:"after"`  // cursor for the next page; empty on the last page

	Census *censusResponse `json:"census,omitempty"`
}

// A jobRow summarizes a job for the list.
type jobRow struct {
	ID       string            `json:"id"`
	Schedule string            `json:"schedule"`
	Words    string            `json:"words"`
	Handler  string            `json:"handler"`
	Queue    string            `json:"queue"`
	Labels   map[string]string `json:"labels"`
	Health   health.Health     `json:"health"`
	Recent   []outcomeSummary  `json:"recent"`
	Pending  int               `json:"pending"`
	Next     time.Time         `json:"next,omitzero"`
	Paused   *core.Paused      `json:"paused,omitempty"`

	Join             *jobtype.JoinStatus `json:"join,omitempty"`
	AwaitsCompletion bool                `json:"awaits_completion,omitempty"` // Next is unknown until the active run ends
}

// An outcomeSummary is the short form of an outcome in the job list.
type outcomeSummary struct {
	Fire  time.Time        `json:"fire"`
	Kind  core.OutcomeKind `json:"kind"`
	Count int              `json:"count"`
	MS    int64            `json:"ms"`                   // duration of the run, in milliseconds
	Asked bool             `json:"on_request,omitempty"` // whether a user skipped the fire time
}

// jobs serves one page of jobs, sorted by ID.
func (q *request) jobs() (any, error) {
	x := q.seen
	limit, err := q.limit(100, 1000)
	if err != nil {
		return nil, err
	}
	f, err := parseFilter(q.query.Get("q"))
	if err != nil {
		return nil, err
	}
	after := q.query.Get("after")
	if x.Survey.Census != nil {
		return q.searchJobs(x, f, limit, after)
	}
	if strings.HasPrefix(after, phaseMark) {
		return nil, &core.FieldError{Field: "after", Problem: "the cursor has expired, because the number of jobs has fallen", Remedy: "repeat the search without the parameter"}
	}
	return x.page(f, limit, after), nil
}

// page returns one page of the snapshot's jobs.
func (x *snapshot) page(f *filter, limit int, after string) *jobList {
	list := &jobList{Jobs: []jobRow{}, States: map[string]int{}}
	for i := range x.Jobs {
		j, l := &x.Jobs[i], &x.health[i]
		if !f.matches(j) {
			continue
		}
		list.States[l.State]++
		if !f.hasState(l.State) {
			continue
		}
		if list.Total++; j.ID <= after {
			continue
		}
		if n := len(list.Jobs); n == limit {
			list.After = list.Jobs[n-1].ID
			continue
		}
		list.Jobs = append(list.Jobs, rowOf(j, l))
	}
	return list
}

func rowOf(j *core.JobStatus, l *health.Health) jobRow {
	r := jobRow{
		ID: j.ID, Schedule: j.Schedule.String(), Words: wordsOf(j),
		Handler: cmp.Or(j.Handler, j.ID), Queue: cmp.Or(j.Queue, core.DefaultQueue),
		Labels: j.Labels, Health: *l, Recent: make([]outcomeSummary, len(j.Recent)), Pending: len(j.Pending), Next: j.Next, Paused: j.Paused,
		Join: j.Join, AwaitsCompletion: explain.AwaitsCompletion(j),
	}
	if r.Labels == nil {
		r.Labels = map[string]string{}
	}
	for i := range j.Recent {
		o := &j.Recent[i]
		r.Recent[i] = outcomeSummary{o.Fire, o.Kind, o.Count, o.Ended.Sub(orTime(o.Started, o.Ended)).Milliseconds(), o.OnRequest()}
	}
	return r
}

// wordsOf describes a job's schedule in English. For an unreadable job it returns the raw schedule.
func wordsOf(j *core.JobStatus) string {
	if j.Problem != "" {
		return j.Schedule.String()
	}
	if len(j.Requires) > 0 {
		return explain.JoinWords(&j.Job)
	}
	return j.Schedule.For(j.ID).Words()
}
