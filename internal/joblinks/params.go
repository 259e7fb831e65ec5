package joblinks

import (
	"cmp"
	"context"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/paramclass"
)

// CheckParams returns the findings that depend only on the job's own parameters.
func CheckParams(job *core.Job) Findings {
	if cmp.Or(job.Handler, job.ID) != "exec" {
		return Findings{}
	}
	var found Findings
	for i := range job.Params {
		if p := &job.Params[i]; p.Type != core.ParamChoice && !paramclass.Of(p).Restricted() { // the author has written each choice
			found.UnrestrictedParams = append(found.UnrestrictedParams, UnrestrictedParam{
				Job: job.ID, Param: p.Name, Remedy: `give it a pattern such as "` + paramclass.ExamplePattern + `", or another type`,
			})
		}
	}
	return found
}

// needsValue reports whether a parameter makes every downstream run fail, because such a run has
// only the defaults.
func needsValue(p core.Param) bool { return p.Required && p.Default == "" }

// AddParamLinks selects the links from job to the jobs that need a parameter value. Call it after
// [Checker.Add] has seen those jobs.
func (c *Checker) AddParamLinks(job *core.Job) {
	for _, id := range Downstream(job) {
		if c.needValues[id] {
			c.AddDownstream(job.ID, id)
		}
	}
}

// missingValues returns the parameters of the job id for which a run after upstream has no value.
func (c *Checker) missingValues(ctx context.Context, upstream, id string) (missing []MissingValue) {
	c.load(ctx, id)
	job := c.jobs[id]
	if job == nil || job.Deleted {
		return nil
	}
	for _, p := range job.Params {
		if needsValue(p) {
			missing = append(missing, MissingValue{Job: upstream, Downstream: id, Param: p.Name})
		}
	}
	return missing
}
