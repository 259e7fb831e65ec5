package doctorcmd

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

const (
	maxUpstreamReads = 200 // required jobs outside the survey that are read without --all
	maxJoinFindings  = 10  // further blocked joins share one finding
)

// checkJoins reports the joins whose wait for an upstream job needs attention. The survey saves
// reads, and shows whether a job outside a cycle of joins can start it.
func (d *diagnosis) checkJoins(ctx context.Context, s health.JobReader, joins []core.JobStatus, survey *core.Survey) error {
	if len(joins) == 0 || d.migrating { // an upstream job may be in the other backend
		return nil
	}
	limit := maxUpstreamReads
	if d.all {
		limit = math.MaxInt
		s = progressReader{JobReader: s, progressed: d.progressed}
	}
	required, err := health.ReadRequiredJobs(ctx, s, slices.Concat(survey.Jobs, joins), limit)
	if err != nil {
		return err
	}

	judge := health.Judge{Now: d.Time, Required: required, Starters: health.FindJoinStarters(survey, required)}
	var further output.NameList
	reported := 0
	for i := range joins {
		id := joins[i].ID
		switch wait := judge.Join(&joins[i]); {
		case wait == nil || !wait.Blocked:
		case reported == maxJoinFindings:
			further.Add(id, id)
		default:
			reported++
			d.addJobs(severe, &output.NameList{IDs: []string{id}}, id+" is blocked: "+wait.Problem, wait.Remedy)
		}
	}
	if n := len(further.IDs); n > 0 {
		problem := fmt.Sprintf("upstream jobs also block %s: %s", output.Plural(n, "other job"), &further)
		d.addJobs(severe, &further, problem, "run belfry why JOB to see which upstream job is missing")
	}
	return nil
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
