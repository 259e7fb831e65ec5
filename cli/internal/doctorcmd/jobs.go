package doctorcmd

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/calendarcmd"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// An incomplete describes a diagnosis that is based on a part of the jobs.
type incomplete struct {
	*admin.Census

	Checked int `json:"checked"` // number of jobs that were read
}

// checkSurvey returns the problems that the survey shows, and notes what it does not cover.
func (d *diagnosis) checkSurvey(ctx context.Context, s client.Client, cluster *health.Cluster) ([]health.Problem, error) {
	d.Jobs = len(cluster.Jobs)
	if c := cluster.Survey.Census; c != nil {
		d.Incomplete = &incomplete{Census: c, Checked: d.Jobs}
		d.Jobs = c.Jobs
		text := fmt.Sprintf("only %d of about %d jobs were checked; %s", d.Incomplete.Checked, c.Jobs, health.CensusAge(c, cluster.Survey.Now))
		if len(c.Truncated) > 0 {
			text += "; there are too many jobs of these sorts to check all: " + strings.Join(c.Truncated, ", ")
		}
		d.remark("incomplete", text, "run belfry doctor --all to check every job")
	}
	if err := cluster.Read(ctx, s); err != nil {
		return nil, err
	}
	return cluster.Problems(), d.noteEmptyStore(ctx, s, cluster)
}

// noteEmptyStore explains a diagnosis that had pods but nothing to check.
func (d *diagnosis) noteEmptyStore(ctx context.Context, s client.Client, cluster *health.Cluster) error {
	if d.Jobs > 0 || d.Pods == 0 || cluster.Store.BlocksPods() || cluster.Migrating {
		return nil
	}
	for _, err := range s.Jobs(ctx, core.JobQuery{Limit: 1}) {
		return err
	}
	d.remark("jobs", fmt.Sprintf("the store has %s but no jobs or tasks, which is normal for an idle task queue; "+
		"if jobs are missing, the store may have been emptied and then adopted (its current epoch is %s)", output.Plural(d.Pods, "pod"), d.Epoch),
		"if jobs are missing, run belfry restore FILE or belfry job import FILE, or restart the pod that has --jobs-file")
	return nil
}

// checkEveryJob is like checkSurvey for --all. It keeps only the joins in memory, which it checks last.
func (d *diagnosis) checkEveryJob(ctx context.Context, s client.Client, cluster *health.Cluster) ([]health.Problem, error) {
	var problems []health.Problem
	var joins []core.JobStatus
	calendarUses := map[string]int{}
	surveyed, began := cluster.Now, time.Now()
	for job, err := range s.Jobs(ctx, core.JobQuery{SkipTasks: true}) {
		if err != nil {
			return nil, err
		}
		d.progressed()
		d.Jobs++
		calendarcmd.CountUses(calendarUses, &job.Job)
		cluster.ReadAt = surveyed.Add(time.Since(began))
		if job.Join != nil {
			joins = append(joins, job)
		} else {
			problems = append(problems, cluster.JobProblems(&job)...)
		}
	}

	cluster.Survey.Census.Calendars = calendarUses
	err := cluster.Read(ctx, s)
	if err != nil {
		return nil, err
	}
	cluster.Required, err = health.ReadRequiredJobs(ctx, progressReader{JobReader: s, progressed: d.progressed}, joins, math.MaxInt)
	for i := range joins {
		problems = append(problems, cluster.JobProblems(&joins[i])...)
	}
	return slices.Concat(problems, cluster.TaskProblems(), cluster.ClusterProblems()), err
}

// maxErrorReads limits the failing jobs whose errors a diagnosis shows.
const maxErrorReads = 10

// errorReader returns a function for [health.Judge.Text]. The remedy names "belfry why" for the errors
// that it does not read.
func errorReader(ctx context.Context, s health.JobReader) func(*core.Outcome) string {
	reads := 0
	return func(o *core.Outcome) string {
		if reads++; reads > maxErrorReads {
			return ""
		}
		job, err := s.Job(ctx, o.Job)
		if last := explain.LastFailure(&job); err == nil && last != nil {
			return explain.CauseOf(last)
		}
		return ""
	}
}

// A progressReader reports each read, so that --wait limits single reads.
type progressReader struct {
	health.JobReader

	progressed func()
}

func (r progressReader) Job(ctx context.Context, id string) (core.JobStatus, error) {
	defer r.progressed()
	return r.JobReader.Job(ctx, id)
}
