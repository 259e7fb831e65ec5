package runscmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/health"
)

// maxIncidentJobs is the number of incidents whose jobs a filtered query looks up in a large store.
const maxIncidentJobs = 1000

// readJobs takes the runs of the selected jobs. Without --all, it reads a bounded number of jobs.
func (g *collector) readJobs(ctx context.Context, s client.Client) error {
	switch q := g.query; {
	case q.all:
		return g.readEveryJob(ctx, s)
	case q.jobs.Prefix != "":
		if complete, err := g.readPrefix(ctx, s); complete || err != nil {
			return err
		}
	}
	return g.readSurvey(ctx, s)
}

func (g *collector) readEveryJob(ctx context.Context, s client.Client) error {
	q := g.query
	for job, err := range s.Jobs(ctx, core.JobQuery{Prefix: q.jobs.Prefix, Deleted: true, SkipTasks: true}) {
		if err != nil {
			return err
		}
		if !q.selectsJob(&job) {
			continue
		}
		if g.take(&job); !q.filtersJobs() {
			delete(g.found.ended, job.ID) // only a filter needs the entry, and there may be millions
		}
	}
	return nil
}

// readPrefix reads up to [admin.MaxSurvey] jobs with the query's prefix, and reports whether those
// were all.
func (g *collector) readPrefix(ctx context.Context, s client.Client) (complete bool, err error) {
	n := 0
	for job, err := range s.Jobs(ctx, core.JobQuery{Prefix: g.query.jobs.Prefix, Deleted: true, SkipTasks: true}) {
		if n++; err != nil || n > admin.MaxSurvey {
			return false, err
		}
		if g.query.selectsJob(&job) {
			g.take(&job)
		}
	}
	return true, nil
}

// readSurvey reads all jobs of a small store, and the notable jobs of a large store.
func (g *collector) readSurvey(ctx context.Context, s client.Client) error {
	q, survey := g.query, admin.SurveyQuery{Deleted: true}
	if q.filtersJobs() && !q.live { // only a job's definition shows whether the filter selects its incidents
		for o, err := range s.Outcomes(ctx, core.OutcomeQuery{Kinds: q.outcomes, Since: q.since, Until: q.end(), Limit: maxIncidentJobs, Brief: true}) {
			if err != nil {
				return err
			}
			survey.Include = append(survey.Include, o.Job)
		}
	}
	v, err := s.Survey(ctx, survey)
	if err != nil {
		return err
	}
	for i := range v.Jobs {
		job := &v.Jobs[i]
		if _, taken := g.found.ended[job.ID]; !taken && q.selectsJob(job) {
			g.take(job)
		}
	}
	if c := v.Census; c != nil {
		read := fmt.Sprintf("%d of about %d jobs were read, mainly those that are running, failing or due soon", len(v.Jobs), c.Jobs)
		if q.jobs.Prefix != "" {
			read = fmt.Sprintf("the first %d jobs with the prefix and %s", admin.MaxSurvey, read)
		}
		g.found.incomplete = fmt.Sprintf("only %s (%s)", read, health.CensusAge(c, v.Now))
	}
	return nil
}

// filtersJobs reports whether the query selects jobs by their definition.
func (q *runQuery) filtersJobs() bool { return q.jobs.Queue != "" || len(q.jobs.Labels) > 0 }

func (q *runQuery) selectsJob(job *core.JobStatus) bool {
	for key, value := range q.jobs.Labels {
		if job.Labels[key] != value {
			return false
		}
	}
	return strings.HasPrefix(job.ID, q.jobs.Prefix) && (q.jobs.Queue == "" || q.jobs.Queue == cmp.Or(job.Queue, core.DefaultQueue))
}
