package joblinks

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
)

// links holds the parts of a job definition that a join depends on.
type links struct {
	id                         string
	onSuccess, onEnd, requires []string

	file   string // the job file that is being imported, if it defines the job
	source string // the source of a stored job
}

func linksOf(job *core.Job) *links {
	return &links{id: job.ID, onSuccess: job.OnSuccess, onEnd: job.OnEnd, requires: job.Requires}
}

// triggers reports whether a success of the job is delivered to the job id.
func (l *links) triggers(id string) bool {
	return slices.Contains(l.onSuccess, id) || slices.Contains(l.onEnd, id)
}

// A Checker finds the broken links that result from a set of changed jobs. It keeps only joins and
// their required jobs in memory.
type Checker struct {
	store   client.JobReader
	joins   map[string]bool   // IDs of the jobs to check
	jobs    map[string]*links // definitions that are known; nil if the job does not exist
	skipped map[string]bool   // jobs that could not be read
}

// NewChecker returns a Checker that reads from store the jobs that it was not told about.
func NewChecker(store client.JobReader) *Checker {
	return &Checker{store: store, joins: map[string]bool{}, jobs: map[string]*links{}, skipped: map[string]bool{}}
}

// Add selects job for the check if it is a join. It also selects the downstream jobs that job has
// lost since the definition old, which may be nil.
func (c *Checker) Add(old, job *core.Job) {
	current := linksOf(job)
	if len(job.Requires) > 0 {
		c.joins[job.ID] = true
		c.jobs[job.ID] = current
	}
	if old == nil {
		return
	}
	for _, id := range slices.Concat(old.OnSuccess, old.OnEnd) {
		if !current.triggers(id) {
			c.joins[id] = true
		}
	}
}

// Assume makes the check use job instead of the stored definition. file is the name of the job file
// that defines the job, or "".
func (c *Checker) Assume(job *core.Job, file string) {
	assumed := linksOf(job)
	assumed.file = file
	c.jobs[job.ID] = assumed
}

// AssumeDeleted makes the check treat a job as deleted.
func (c *Checker) AssumeDeleted(id string) { c.jobs[id] = nil }

// Involved returns the IDs of the selected jobs and of the jobs that they require.
func (c *Checker) Involved(ctx context.Context) map[string]bool {
	ids := maps.Clone(c.joins)
	for id := range c.joins {
		for _, upstream := range c.requiredBy(ctx, id) {
			ids[upstream] = true
		}
	}
	return ids
}

// Check returns the broken links of the selected jobs, ordered by the ID of the join. It ignores
// jobs that it cannot read, because the result is only a warning.
func (c *Checker) Check(ctx context.Context) []Broken {
	var broken []Broken
	for _, join := range slices.Sorted(maps.Keys(c.joins)) {
		for _, id := range c.requiredBy(ctx, join) {
			switch upstream := c.find(ctx, id); {
			case upstream == nil && !c.skipped[id]:
				broken = append(broken, missingUpstream(join, id))
			case upstream != nil && !upstream.triggers(join):
				broken = append(broken, missingLink(join, upstream))
			}
		}
	}
	return broken
}

func (c *Checker) requiredBy(ctx context.Context, id string) []string {
	if job := c.find(ctx, id); job != nil {
		return job.requires
	}
	return nil
}

// find returns nil if the job does not exist or cannot be read.
func (c *Checker) find(ctx context.Context, id string) *links {
	if job, known := c.jobs[id]; known {
		return job
	}
	var job *links
	switch status, err := c.store.Job(ctx, id); {
	case err == nil:
		job = linksOf(&status.Job)
		if status.Source != nil {
			job.source = status.Source.Name
		}
	case !errors.Is(err, core.ErrNotFound):
		c.skipped[id] = true
	}
	c.jobs[id] = job
	return job
}
