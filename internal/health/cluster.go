package health

import (
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

// A Cluster holds the facts from which problems are derived. The Read methods add those that a survey
// lacks. A fact that was not read causes no problem.
type Cluster struct {
	Judge

	Survey *admin.Survey

	Queues      []core.QueueStatus
	FailedTasks int // at most [MaxFailedTasks]
	Calendars   []core.Calendar
	Tokens      []admintype.Token
	OwnToken    admintype.Token // the times of the caller's token, if the caller may not list Tokens

	Open        []admin.OpenProblem // see open.go
	StoreUnread bool                // Store is empty only because it was not read

	tasks KnownJobs // the tasks that the queues and the pods' activity name
}

// NewCluster returns a cluster with the facts of a survey.
func NewCluster(survey *admin.Survey) *Cluster {
	judge := Judge{Now: survey.Now, Pods: survey.Pods, Jobs: survey.Jobs, PastHolds: survey.PastHolds, Migrating: survey.Migration != nil}
	judge.Overrides = survey.Overrides
	if survey.Maintenance != nil {
		judge.Holds = survey.Maintenance.Holds
	}
	return &Cluster{Judge: judge, Survey: survey, Open: currentOpenProblems(survey), tasks: KnownJobs{}}
}

// Problems returns all problems.
func (c *Cluster) Problems() []Problem {
	var all []Problem
	for i := range c.Jobs {
		all = append(all, c.JobProblems(&c.Jobs[i])...)
	}
	return slices.Concat(all, c.CountedJobProblems(), c.TaskProblems(), c.ClusterProblems())
}

// ClusterProblems returns the problems that are about neither jobs nor tasks.
func (c *Cluster) ClusterProblems() []Problem {
	all := slices.Concat(c.Store.Problems(), c.tokenProblems())
	if m := c.Survey.Migration; m != nil {
		all = append(all, Migration(m, c.Now))
		if !m.Finished.IsZero() {
			return all
		}
	}
	all = slices.Concat(all, c.withoutSymptoms(c.podProblems()), c.maintenanceProblems(), c.overrideProblems(), c.archiveProblems(), c.calendarProblems())
	return c.withOpenProblems(all, AreaPods, AreaCluster)
}

// ProblemsOf returns the problems that concern one job or task.
func (c *Cluster) ProblemsOf(j *core.JobStatus) []Problem {
	if j.IsTask() {
		return append(c.Store.blockers(), c.problemsOfTask(j)...)
	}
	return append(c.Store.blockers(), c.JobProblems(j)...)
}

func (c *Cluster) problemsOfTask(j *core.JobStatus) []Problem {
	found := slices.DeleteFunc(c.TaskProblems(), func(p Problem) bool {
		shared := p.Subject == TasksName(j) && !j.Finished
		if p.Kind == TasksFailing && p.Task.Group != j.Group && c.latestFailure(j) == nil { // the remedy is for another group
			return true
		}
		if p.BlocksGroup() || p.Kind == TasksOld {
			shared = j.ID == p.Task.ID || c.waitsBehind(j, p.Task)
		}
		return !shared && p.Subject != j.ID
	})
	for i := range found {
		if found[i].Kind == TasksFailing && c.latestFailure(j) != nil {
			c.setFailingExample(&found[i], j)
		}
	}
	return found
}
