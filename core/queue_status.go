package core

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/taskindex"
)

// A QueueStatus counts the tasks of one queue by their [TaskState]. It omits paused and finished
// tasks, and all jobs.
type QueueStatus struct {
	Name string `json:"name"`

	Ready     int `json:"ready"`
	Waiting   int `json:"waiting"`
	Running   int `json:"running"`
	Scheduled int `json:"scheduled"`
	Retrying  int `json:"retrying"`
	Failed    int `json:"failed"`

	// Stuck counts the handlers that ignore their cancellation. Each holds a worker, although its
	// attempt has ended and its task is in another state.
	Stuck int `json:"stuck,omitzero"`

	// Runnable counts the tasks that could start now if workers were free. These are the ready
	// tasks, and the waiting ones for which their group has a slot. It is an estimate if more than
	// about 1,000 groups have tasks, and 0 while the queue is held or throttled.
	Runnable    int       `json:"runnable"`
	OldestReady time.Time `json:"oldest_ready,omitzero"` // when the oldest runnable task became due

	// In and Out are the attempts that became due and that started, per second over the last ten
	// seconds.
	In  float64 `json:"in"`
	Out float64 `json:"out"`

	Pods     int                       `json:"pods"` // pods that serve the queue
	Held     bool                      `json:"held,omitempty"`
	Unserved []admintype.UnservedTasks `json:"unserved,omitempty"` // sorted by handler

	Rate      Rate `json:"rate,omitzero"`        // see [admintype.Override.Rate]
	Throttled bool `json:"throttled,omitempty"`  // tasks wait for that rate, so more pods would not help
	GroupHeld bool `json:"group_held,omitempty"` // tasks wait in a group that is on hold

	// NextStart is set if the queue is throttled. It is when the rate allows the start that follows the
	// latest one, so a time long ago shows that something else keeps the tasks waiting.
	NextStart time.Time `json:"-"`

	ReadyByHandler []admintype.ReadyTasks `json:"-"` // empty while the queue is held
	MaxWait        time.Duration          `json:"-"` // the lowest [Options.QueueMaxWaits] of the queue's pods, or 0

	// Trend holds four counts of the ready and waiting tasks, taken five minutes apart, oldest first. It
	// is empty until one pod has taken all four during the same backlog.
	Trend []int `json:"-"`

	// Margin is 0 if the counts are exact. Otherwise, a sample has divided many thousands of tasks
	// between queues or states, and each count is within Margin of the truth, at 99% confidence.
	Margin int `json:"margin,omitempty"`

	// AtLeast is true if the counts are lower bounds, because the store is not a [DueCounter].
	AtLeast bool `json:"at_least,omitempty"`
}

// DrainTime estimates how long the pods need for the ready and waiting tasks at the current rates. It
// returns false if the backlog is not shrinking, if its size is unknown, or if the recent starts do not
// predict its end. They do not if any task waits in a group, is on hold or is unserved, if the queue's
// rate allows bursts, or if they have only filled idle workers.
func (q *QueueStatus) DrainTime() (time.Duration, bool) {
	backlog := float64(q.Ready + q.Waiting)
	if backlog == 0 {
		return 0, true
	}
	out := q.Out
	if !q.Rate.IsZero() { // the rate may be newer than some of the starts
		out = min(out, float64(q.Rate.Starts)/q.Rate.Per.Seconds())
	}
	seconds := backlog / (out - q.In)
	if out <= q.In || q.AtLeast || !q.startsSteadily() || seconds > math.MaxInt32 {
		return 0, false
	}
	return time.Duration(math.Ceil(seconds)) * time.Second, true
}

// startsSteadily reports whether the whole backlog can be expected to start as fast as the recent tasks.
func (q *QueueStatus) startsSteadily() bool {
	switch {
	case q.Held, q.GroupHeld, len(q.Unserved) > 0:
		return false // some tasks do not start at all
	case q.Waiting > 0:
		return false // each group has its own limit and rate, and the slowest group ends last
	case q.Rate.Per > time.Second:
		return false // the permits of a whole period can be used at once
	}
	// If no more tasks have started than are running, none of them may have ended yet.
	return q.Out*fleet.FlowSeconds > float64(q.Running)
}

// Queues returns the status of each queue that a pod serves or that tasks have used, sorted by name.
// Under a limited admin.Access, it returns only the queues that a grant names.
//
// The cost does not grow with the number of tasks, but a call can read tens of thousands of index
// entries. Call it at most every few seconds.
func (s *Scheduler) Queues(ctx context.Context) ([]QueueStatus, error) {
	fail := func(err error) ([]QueueStatus, error) {
		return nil, fmt.Errorf("count the tasks of the queues: %w", err)
	}
	names, pods, err := s.requests.QueueNames(ctx)
	if err != nil {
		return fail(err)
	}
	maintenance, move, err := records.ReadMaintenance(ctx, s.client)
	if err == nil && move.Gone() {
		err = move.MigratedError()
	}
	if err != nil {
		return fail(err)
	}
	index, now, err := s.requests.OpenIndex(ctx)
	if err != nil {
		return fail(err)
	}
	counts, err := index.Count(ctx, names, pods, maintenance.Overrides)
	if err != nil {
		return fail(err)
	}

	list := []QueueStatus{}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if authz.Of(ctx).AllowsQueue(admintype.RoleViewer, name) {
			status := queueStatusOf(name, counts[name])
			status.addPods(pods, counts[name], now)
			status.Held = maintenance.OnHold(name, now)
			status.Rate = maintenance.Overrides.OfQueue(name, now).Rate
			if !status.Held {
				status.addRunnable(counts[name], authz.Of(ctx))
			}
			list = append(list, status)
		}
	}
	return list, nil
}

func wholeTasks(estimate float64) int { return int(math.Round(estimate)) }

func queueStatusOf(name string, c *taskindex.Counts) QueueStatus {
	return QueueStatus{
		Name:      name,
		Ready:     wholeTasks(c.ByState[taskindex.Ready]),
		Waiting:   wholeTasks(c.ByState[taskindex.Waiting]),
		Running:   wholeTasks(c.ByState[taskindex.Running]),
		Scheduled: wholeTasks(c.ByState[taskindex.Scheduled]),
		Retrying:  wholeTasks(c.ByState[taskindex.Retrying]),
		Failed:    wholeTasks(c.ByState[taskindex.Failed]),
		Margin:    c.Margin(),
		AtLeast:   c.AtLeast,
	}
}

// addRunnable adds the figures of the tasks that need only a worker.
func (q *QueueStatus) addRunnable(c *taskindex.Counts, access authz.Access) {
	q.Runnable = wholeTasks(c.Runnable)
	q.Throttled = c.Throttled
	q.NextStart = c.NextStart.Time()
	q.GroupHeld = c.GroupHeld
	q.OldestReady = c.Oldest.Time()
	for _, handler := range slices.Sorted(maps.Keys(c.Ready)) {
		counted := c.Ready[handler]
		ready := admintype.ReadyTasks{Tasks: wholeTasks(counted.Tasks), Since: counted.Oldest.ReadyAt.Time()}
		if oldest := counted.Oldest.Job(); access.AllowsJob(admintype.RoleViewer, oldest) {
			ready.Oldest = oldest.ID
		}
		q.ReadyByHandler = append(q.ReadyByHandler, ready)
	}
}

// addPods adds what the pods' heartbeats show. The attempts that became due are those that still
// wait, and those that the pods have started.
func (q *QueueStatus) addPods(all []*fleet.Peer, c *taskindex.Counts, now clock.Micros) {
	pods := slices.DeleteFunc(slices.Clone(all), func(p *fleet.Peer) bool { return !slices.Contains(p.Status.Queues, q.Name) })
	q.Pods = len(pods)

	var flow fleet.Flow
	for _, pod := range pods {
		q.Stuck += pod.Status.Stuck.Tasks[q.Name]
		if wait := pod.Status.MaxWaits[q.Name]; wait > 0 {
			q.MaxWait = min(cmp.Or(q.MaxWait, wait), wait)
		}
		if from, _ := fleet.FlowWindow(now); pod.Status.HeartbeatTime() >= from {
			flow.Due += pod.Status.Flows[q.Name].Due
			flow.Started += pod.Status.Flows[q.Name].Started
		}
	}
	q.In = float64(wholeTasks(c.Recent)+flow.Due) / fleet.FlowSeconds
	q.Out = float64(flow.Started) / fleet.FlowSeconds

	q.Unserved = unservedTasks(pods, c.Due)
	if trend := publishedTrend(all, q.Name); len(trend) == trendLength {
		q.Trend = trend
	}
}

// unservedTasks returns the due tasks that none of the pods can run. The keys of due are qualified
// handlers.
func unservedTasks(pods []*fleet.Peer, due map[string]float64) (list []admintype.UnservedTasks) {
	podWith := func(name string) int {
		return slices.IndexFunc(pods, func(p *fleet.Peer) bool { return p.Status.HasHandler(name) })
	}
	byHandler := map[string]admintype.UnservedTasks{}
	for _, name := range slices.Sorted(maps.Keys(due)) {
		if podWith(name) >= 0 {
			continue
		}
		handler, needs := jobdef.SplitHandler(name)
		tasks := admintype.UnservedTasks{Handler: handler, Tasks: byHandler[handler].Tasks + wholeTasks(due[name])}
		if i := podWith(handler); i >= 0 {
			tasks.Feature = jobdef.MissingFeatures(needs, pods[i].Status.Features)[0]
		}
		byHandler[handler] = tasks
	}
	for _, handler := range slices.Sorted(maps.Keys(byHandler)) {
		list = append(list, byHandler[handler])
	}
	return list
}
