package admin

import (
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/census"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// MaxSurvey is the largest number of jobs for which a [Survey] holds every job.
const MaxSurvey = census.Threshold // 10,000

// A SurveyQuery adds jobs to a [Survey].
type SurveyQuery struct {
	Include []string // IDs of jobs to include in any case, if they exist
	Deleted bool     // also include deleted jobs that still have live runs

	// CensusOnly leaves Jobs and OverdueTasks empty, so that it reads no job. Census.Others
	// then counts all jobs. Census is nil if the store has no current census. In that case the
	// store is either small or has not been surveyed yet.
	CensusOnly bool

	// TasksOnly leaves Jobs and Census empty, but not OverdueTasks.
	TasksOnly bool
}

// A Survey is an overview of a cluster whose cost does not depend on the number of jobs.
//
// If the store has at most [MaxSurvey] jobs, the survey holds all of them and Census is nil.
// Otherwise it holds only the notable jobs, and Census counts the rest. These jobs are notable, up
// to about 1,000 of each sort:
//   - jobs that are failing, paused, overdue or running
//   - jobs with another unusual state, such as a pending retry or an unreadable definition
//   - jobs with downstream jobs
//   - the jobs that are due next
//
// The status of every job in a survey is current. Only the counts in Census can be out of date.
type Survey struct {
	Now  time.Time // the store's time
	Pods []core.Pod
	Jobs []core.JobStatus // sorted by ID, in the form that [core.Scheduler.Jobs] returns; without tasks

	// OverdueTasks describes the tasks that have been due for more than five seconds and that no
	// pod has claimed. Tasks that wait for a group's limit are not overdue.
	OverdueTasks []OverdueTasks

	// BlockedGroups describes up to 20 ordered groups whose tasks have waited for a minute behind one
	// that is paused or has run for as long. Oldest is that task, and Count and Since describe the others.
	BlockedGroups []OverdueTasks `json:",omitempty"`

	// OldTasks describes the tasks that have been due for 40 days, for whatever reason. After 48 days,
	// a task loses its place in the order.
	OldTasks []OverdueTasks `json:",omitempty"`

	Activity []Activity `json:",omitempty"`

	// OpenProblems is the list that [Client.SetOpenProblems] stored at OpenProblemsChecked.
	OpenProblems        []OpenProblem `json:",omitempty"`
	OpenProblemsChecked time.Time     `json:",omitzero"`

	Census *Census

	// Scoped is true if the caller's [Access] covers only some jobs, so that others may be missing.
	Scoped bool `json:",omitempty"`

	// Migration is not nil if some or all jobs may be in another store. See [Client.Migration].
	Migration *admintype.Migration

	Maintenance *Maintenance // nil if there is no hold and no cordon

	Overrides []core.Override `json:",omitempty"` // see [Maintenance.Overrides]

	// PastHolds lists up to 16 holds that have ended, including strict holds that were replaced by
	// one that is not strict.
	PastHolds []admintype.HoldPeriod `json:",omitempty"`
}

// OverdueTasks summarizes overdue tasks that have the same queue and the same handler or original
// job.
type OverdueTasks struct {
	Oldest core.JobStatus
	Count  int // a lower bound, because a survey reads only about 1,000 entries

	// Since is when Oldest began to wait for a worker. That task may have run while the survey was being read.
	Since time.Time `json:",omitzero"`
}

// A Census holds the counts of a cluster with more than [MaxSurvey] jobs. One pod counts the jobs
// continuously in the background. The pod counts faster after many jobs have changed.
type Census struct {
	// Jobs is the number of jobs, including those in [Survey.Jobs].
	Jobs int `json:"jobs"`

	// Counted is the time at which the count began. It is zero until the first count has finished.
	// Until then, all counts are lower bounds, and notable jobs may be missing from the survey.
	Counted time.Time `json:"counted,omitzero"`

	// Counting is false if no pod is keeping the census up to date.
	Counting bool `json:"counting"`

	// Truncated names the sorts of notable jobs that the survey does not hold completely. The
	// values are "failing", "paused", "overdue", "running", "unusual" and "upstream".
	Truncated []string `json:"truncated,omitempty"`

	// Others counts the jobs that are not in [Survey.Jobs].
	Others []admintype.JobCount `json:"-"`

	// Groups and Calendars count all jobs that use each group and calendar. Each map has at most 50
	// entries.
	Groups    map[string]admintype.GroupCount `json:"-"`
	Calendars map[string]int                  `json:"-"`
}

// AddToGroup counts a job of the group that c describes.
func AddToGroup(c *admintype.GroupCount, j *core.Job) { census.AddToGroup(c, (*jobdef.Job)(j)) }
