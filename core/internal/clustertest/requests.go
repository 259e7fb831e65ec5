package clustertest

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// Client returns a Scheduler on which Run is not called.
func (c *Cluster) Client() *core.Scheduler {
	c.T.Helper()
	s, err := core.New(c.Store.Connect(), nil)
	c.Must(err)
	return s
}

// Put stores jobs.
func (c *Cluster) Put(jobs ...core.Job) {
	c.T.Helper()
	c.Must(c.Client().Put(c.T.Context(), jobs...))
}

// Job returns a job's status, and checks that its counts add up.
func (c *Cluster) Job(id string) core.JobStatus {
	c.T.Helper()
	js, err := c.Client().Job(c.T.Context(), id)
	c.Must(err)
	if !js.Counts.Balanced() {
		c.T.Errorf("%s has unbalanced counts: %+v", id, js.Counts)
	}
	return js
}

// Jobs returns n jobs that fire every second. If spread is true, their fire times are spread across
// the second.
func Jobs(n int, spread bool) []core.Job { //nolint:revive // test tables vary the flag
	out := make([]core.Job, n)
	for i := range out {
		out[i] = core.Job{ID: fmt.Sprintf("job-%d", i), Handler: "work", Schedule: core.Every(time.Second)}
		if spread {
			out[i].Schedule = out[i].Schedule.From(time.UnixMilli(int64(i * 1000 / n)))
		}
	}
	return out
}

// RunNow requests a manual run.
func (c *Cluster) RunNow(id string) core.Trigger {
	c.T.Helper()
	trigger, err := c.Client().RunNow(c.T.Context(), id)
	c.Must(err)
	return trigger
}

// Manual returns a job without a schedule that triggers the given jobs when it succeeds.
func Manual(id string, downstream ...string) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: core.Manual(), OnSuccess: downstream}
}

// Record reads a job's record from the store.
func (c *Cluster) Record(id string) core.Record {
	c.T.Helper()
	recs, err := c.Store.Get(c.T.Context(), core.GetQuery{Keys: []string{"job/" + id}, Spec: true})
	c.Must(err)
	return recs[0]
}

// Override sets an override, and gives the pods a few round trips to read it.
func (c *Cluster) Override(o core.Override) {
	c.T.Helper()
	ignoredBy, err := c.Client().SetOverride(c.T.Context(), o)
	if err != nil || len(ignoredBy) > 0 {
		c.T.Fatalf("SetOverride: %v, %v", ignoredBy, err)
	}
	<-time.After(100 * time.Millisecond)
}

// BackfillDays stores a daily job and backfills n days of it.
func (c *Cluster) BackfillDays(job core.Job, n int) {
	c.T.Helper()
	job.Schedule = core.Cron("0 20 * * *", "UTC")
	c.Put(job)
	_, err := c.Client().Backfill(c.T.Context(), job.ID, time.Now().AddDate(0, 0, -n), time.Now())
	c.Must(err)
}

// EnqueueMany enqueues n tasks of the kind Work, one at a time.
func (c *Cluster) EnqueueMany(n int, task core.Task) {
	c.T.Helper()
	s := c.Client()
	for i := range n {
		_, err := Work.Enqueue(c.T.Context(), s, i, task)
		c.Must(err)
	}
}

// EnqueueSlow enqueues n tasks for which TakesAsNamed needs d, and returns their job IDs.
func (c *Cluster) EnqueueSlow(n int, d time.Duration, task core.Task) (ids []string) {
	c.T.Helper()
	for range n {
		task.ID = rand.Text() + "-" + d.String()
		ids = append(ids, c.EnqueueSeries(1, task)...)
	}
	return ids
}

// EnqueueSeries enqueues n tasks whose payloads count from 0, and returns their job IDs.
func (c *Cluster) EnqueueSeries(n int, task core.Task) (ids []string) {
	c.T.Helper()
	client := c.Client()
	task.Handler = cmp.Or(task.Handler, "work")
	for i := range n {
		task.Payload = core.JSON(i)
		got, err := client.Enqueue(c.T.Context(), task)
		c.Must(err)
		ids = append(ids, got.Job)
	}
	return ids
}

// EnqueueBacklog enqueues n copies of a task, each of which takes the given time.
func (c *Cluster) EnqueueBacklog(n int, takes time.Duration, task core.Task) {
	c.T.Helper()
	task.Handler = "work"
	task.Labels = map[string]string{"takes": takes.String(), "tenant": task.Group + task.Queue}
	_, err := c.Client().EnqueueAll(c.T.Context(), slices.Repeat([]core.Task{task}, n))
	c.Must(err)
}

// SetQueueRate limits the rate of the default queue.
func (c *Cluster) SetQueueRate(starts int, per time.Duration) core.Rate {
	c.T.Helper()
	rate := core.Rate{Starts: starts, Per: per}
	c.Override(core.Override{Queue: core.DefaultQueue, Rate: rate})
	return rate
}

// Survey returns a survey of the whole cluster.
func (c *Cluster) Survey() *admin.Survey {
	c.T.Helper()
	v, err := admin.New(c.Client()).Survey(c.T.Context(), admin.SurveyQuery{})
	c.Must(err)
	return v
}

// UserID returns the ID of a job that PutUsers stores.
func UserID(i int) string { return fmt.Sprintf("user-%06d", i) }

// PutUsers stores jobs that fire once a year.
func (c *Cluster) PutUsers(from, to int) {
	c.T.Helper()
	jobs := make([]core.Job, 0, to-from)
	for i := from; i < to; i++ {
		jobs = append(jobs, core.Job{ID: UserID(i), Handler: "work", Schedule: core.Every(365 * 24 * time.Hour).From(time.Now().Add(time.Hour + time.Duration(i)*time.Second))})
	}
	c.Put(jobs...)
}

// Enqueue enqueues one task of the kind Work.
func (c *Cluster) Enqueue(task core.Task) core.Enqueued {
	c.T.Helper()
	e, err := Work.Enqueue(c.T.Context(), c.Client(), 1, task)
	c.Must(err)
	return e
}

// FailedTasks returns all failed tasks.
func (c *Cluster) FailedTasks() (list []core.JobStatus) {
	for js, err := range c.Client().FailedTasks(c.T.Context()) {
		c.Must(err)
		list = append(list, js)
	}
	return list
}
