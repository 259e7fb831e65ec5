package health

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// MaxFailedTasks is the number of failed tasks at which [Cluster.Read] stops counting.
const MaxFailedTasks = 10_000

// These limits bound the single jobs that a Cluster reads.
const (
	maxUpstreamReads = 200
	maxTaskReads     = 200 + admin.MaxOpenProblems
)

// A Source reads the facts of a cluster. It has the methods of [core.Scheduler].
type Source interface {
	JobReader

	Survey(ctx context.Context, q admin.SurveyQuery) (*admin.Survey, error)
	Queues(ctx context.Context) ([]core.QueueStatus, error)
	CountFailedTasks(ctx context.Context, limit int) (int, error)
	Calendars(ctx context.Context) ([]core.Calendar, error)
}

// Read adds all facts except for Store and Tokens, which change slowly or need other rights.
func (c *Cluster) Read(ctx context.Context, s Source) (err error) {
	if m := c.Survey.Migration; m != nil && !m.Finished.IsZero() {
		return nil
	}
	if len(c.calendarUses()) > 0 {
		if c.Calendars, err = s.Calendars(ctx); err != nil {
			return err
		}
	}
	if c.FailedTasks, err = s.CountFailedTasks(ctx, MaxFailedTasks); err != nil {
		return err
	}
	if c.Queues, err = s.Queues(ctx); err != nil {
		return err
	}
	if err := c.ReadTasks(ctx, s); err != nil {
		return err
	}
	return c.ReadJoins(ctx, s, maxUpstreamReads)
}

// ReadJoins adds the jobs that the joins in c.Jobs require. It reads up to limit of them.
func (c *Cluster) ReadJoins(ctx context.Context, s JobReader, limit int) (err error) {
	c.Required, err = ReadRequiredJobs(ctx, s, c.Jobs, limit)
	c.Starters = FindJoinStarters(c.Survey, c.Required)
	return err
}

// ReadTasks adds the facts about tasks that wait or keep failing. It reads nothing if there are none.
func (c *Cluster) ReadTasks(ctx context.Context, s Source) (err error) {
	if c.Queues == nil && len(c.Survey.OverdueTasks)+len(c.Survey.BlockedGroups) > 0 {
		if c.Queues, err = s.Queues(ctx); err != nil {
			return err
		}
	}
	for i := range c.Survey.OverdueTasks {
		oldest := &c.Survey.OverdueTasks[i].Oldest
		c.tasks[oldest.ID] = oldest
	}

	reads := 0
	for _, id := range slices.Concat(c.crashers(), c.failingExamples(), c.openTasks(), c.oldestReadyTasks()) {
		if _, known := c.tasks[id]; known || reads == maxTaskReads {
			continue
		}
		reads++
		if err := c.tasks.Read(ctx, s, id); err != nil {
			return err
		}
	}
	return nil
}

// ReadAround returns a cluster with only the facts that [Cluster.ProblemsOf] and [Judge.Join] need for
// one job or task.
func ReadAround(ctx context.Context, s Source, job *core.JobStatus) (*Cluster, error) {
	jobs := []core.JobStatus{*job}
	required, err := ReadRequiredJobs(ctx, readerWith{JobReader: s, known: job}, jobs, len(job.Requires))
	if err == nil {
		err = required.readNestedJoins(ctx, s, job.Requires)
	}
	if err != nil {
		return nil, err
	}

	query := admin.SurveyQuery{CensusOnly: true}
	switch {
	case job.IsTask() && (job.Ordered || !DueTime(job).IsZero()):
		query = admin.SurveyQuery{TasksOnly: true}
	case required.hasCycle(), !job.IsTask() && severityNeedsLinks(job):
		query = admin.SurveyQuery{}
	}
	survey, err := s.Survey(ctx, query)
	if err != nil {
		return nil, err
	}

	c := NewCluster(survey)
	c.Required, c.Starters = required, FindJoinStarters(survey, required)
	if job.IsTask() {
		err = c.ReadTasks(ctx, s)
	}
	return c, err
}
