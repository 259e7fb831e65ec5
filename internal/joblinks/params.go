package joblinks

import (
	"context"

	"github.com/belfry-io/belfry/core"
)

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
