package web

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// An overviewResponse holds the data for the dashboard's Now page.
type overviewResponse struct {
	Needs          []alert        `json:"needs"`
	Day            *dayResponse   `json:"day"`
	Jobs           int            `json:"jobs"`
	States         map[string]int `json:"states"`
	Pods           []podResponse  `json:"pods"`
	Running        []liveRun      `json:"running"` // at most shownRuns runs, oldest first
	RunningCount   int            `json:"running_count"`
	WaitingCount   int            `json:"waiting_count"`
	Next           []upcoming     `json:"next"`
	Recovered      []recovered    `json:"recovered"`
	RecoveredCount int            `json:"recovered_count"`
	FailedTasks    int            `json:"failed_tasks"`            // at most health.MaxFailedTasks
	OverdueTasks   int            `json:"overdue_tasks,omitempty"` // a lower bound
	Tasks          int            `json:"tasks,omitempty"`         // unfinished tasks

	// Routing covers the jobs in Running and the first job of each alert. A client needs it to tell
	// which of its scopes include a job.
	Routing map[string]jobRouting `json:"routing,omitempty"`

	Census *censusResponse `json:"census,omitempty"`
}

// A jobRouting holds the fields besides the ID that decide whether a scope includes a job.
type jobRouting struct {
	Queue   string `json:"queue"`
	Handler string `json:"handler"`
}

// A liveRun is a run that a pod has claimed or started.
type liveRun struct {
	core.RunStatus

	Usually int64 `json:"usually_ms,omitempty"`
	Stuck   bool  `json:"stuck,omitempty"` // its pod is silent, or it blocks its job
	Long    bool  `json:"long,omitempty"`  // it takes much longer than usual
}

// An upcoming is a future fire time with the number of jobs that are due then.
type upcoming struct {
	Job   string    `json:"job"` // first of those jobs by ID
	Fire  time.Time `json:"fire"`
	Count int       `json:"count"`
}

// A recovered is a job that failed in the last 24 hours and has succeeded since.
type recovered struct {
	Job   string       `json:"job"`
	Count int          `json:"count"`
	Last  core.Outcome `json:"last"`

	AtLeast bool `json:"at_least,omitzero"` // the incident log has dropped entries, so Count is a lower bound
}

const (
	shownRuns     = 100
	shownUpcoming = 8
	shownLane     = 16
)

func (q *request) overview() (any, error) { return q.seen.overview(), nil }

func (x *snapshot) summary() *overviewResponse {
	o := &overviewResponse{Needs: alertsOf(x.problems), Jobs: x.jobCount(), States: x.CountStates(x.health), Census: x.censusNote(), Pods: podResponses(x), Running: []liveRun{}}
	o.FailedTasks = x.FailedTasks
	o.OverdueTasks = x.OverdueTaskCount()
	o.Tasks = x.unfinishedTasks()
	o.Day = x.timeline(dayStart(x.Now), shownLane)
	for i := range x.Jobs {
		for k := range x.Jobs[i].Pending {
			if r := &x.Jobs[i].Pending[k]; r.State == core.RunStarted || r.State == core.RunClaimed {
				o.Running = append(o.Running, x.liveRun(i, r))
			} else {
				o.WaitingCount++
			}
		}
	}
	slices.SortFunc(o.Running, func(a, b liveRun) int { return cmp.Or(a.Claimed.Compare(b.Claimed), cmp.Compare(a.Job, b.Job)) })
	o.RunningCount = len(o.Running)
	o.Running = o.Running[:min(len(o.Running), shownRuns)]
	o.Routing = x.routing(o)
	o.Next = x.upcoming()
	all := x.recovered()
	o.RecoveredCount, o.Recovered = len(all), all[:min(len(all), shownUpcoming)]
	return o
}

// liveRun describes a run of the i-th job.
func (x *snapshot) liveRun(i int, r *core.RunStatus) liveRun {
	hung := x.RunProblem(&x.Jobs[i], r)
	return liveRun{RunStatus: *r, Usually: x.health[i].Usually, Long: hung != nil, Stuck: hung != nil && hung.IsSevere() || x.IsOrphaned(r)}
}

// unfinishedTasks returns the number of tasks that wait or run in the snapshot's queues.
func (x *snapshot) unfinishedTasks() (n int) {
	for i := range x.Queues {
		q := &x.Queues[i]
		n += q.Ready + q.Waiting + q.Running + q.Scheduled + q.Retrying
	}
	return n
}

func (x *snapshot) routing(o *overviewResponse) map[string]jobRouting {
	all := map[string]jobRouting{}
	add := func(id string) {
		i, found := x.find(id)
		if found {
			j := &x.Jobs[i]
			all[id] = jobRouting{Queue: cmp.Or(j.Queue, core.DefaultQueue), Handler: cmp.Or(j.Handler, id)}
		}
	}
	for i := range o.Running {
		add(o.Running[i].Job)
	}
	for i := range o.Needs {
		if len(o.Needs[i].Jobs) > 0 {
			add(o.Needs[i].Jobs[0])
		}
	}
	return all
}

// upcoming returns the next fire times in the cluster. It omits jobs that fire at least once a
// minute, which would fill the list.
func (x *snapshot) upcoming() []upcoming {
	list := []upcoming{}
	for i := range x.Jobs {
		j := &x.Jobs[i]
		if every := x.interval(i); !j.Next.IsZero() && (every == 0 || every > time.Minute) {
			list = append(list, upcoming{j.ID, j.Next, 1})
		}
	}
	slices.SortFunc(list, func(a, b upcoming) int { return cmp.Or(a.Fire.Compare(b.Fire), cmp.Compare(a.Job, b.Job)) })
	n := 0
	for _, s := range list { // merge equal fire times, which are common on the hour
		if n > 0 && list[n-1].Fire.Equal(s.Fire) {
			list[n-1].Count++
			continue
		}
		if n == shownUpcoming {
			break
		}
		list[n] = s
		n++
	}
	return list[:n]
}

func (x *snapshot) recovered() []recovered {
	list := []recovered{}
	for id, all := range x.byJob {
		i, ok := x.find(id)
		if !ok || x.health[i].State == health.StateFailing || len(x.Jobs[i].IrregularFailures) > 0 {
			continue
		}
		if last := explain.LastFailure(&x.Jobs[i]); last != nil && x.Jobs[i].LastSuccess.Before(last.Ended) && !explain.LastSuccess(&x.Jobs[i]).After(last.Fire) {
			continue // another state, such as paused, hides the failure
		}
		r := recovered{Job: id}
		for _, o := range all {
			if !explain.Bad(o.Kind) {
				continue
			}
			if r.Count++; r.Count == 1 {
				r.Last = *o
			}
		}
		if r.Count > 0 {
			counts := &x.Jobs[i].Counts
			hasOthers := counts.Failed+counts.TimedOut+counts.Lost > uint64(r.Count)
			r.AtLeast = hasOthers && x.logGap.After(x.Now.Add(-incidentWindow))
			list = append(list, r)
		}
	}
	slices.SortFunc(list, func(a, b recovered) int { return cmp.Or(b.Last.Ended.Compare(a.Last.Ended), cmp.Compare(a.Job, b.Job)) })
	return list
}
