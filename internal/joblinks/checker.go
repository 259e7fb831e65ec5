package joblinks

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/health"
)

// linksOf copies the parts of a definition that the checks use, which saves the memory of the
// payload. source may be nil.
func linksOf(job *core.Job, source *jobtype.Source) *core.JobStatus {
	links := core.Job{
		ID:             job.ID,
		Schedule:       job.Schedule.For(job.ID),
		OnSuccess:      job.OnSuccess,
		OnEnd:          job.OnEnd,
		Requires:       job.Requires,
		RequiresWithin: job.RequiresWithin,
		Params:         job.Params,
	}
	return &core.JobStatus{Job: links, Source: source}
}

// A Checker checks the joins that a set of changed jobs affects. It keeps only joins and
// their required jobs in memory.
type Checker struct {
	store   health.JobReader
	joins   map[string]bool  // IDs of the jobs to check
	jobs    health.KnownJobs // definitions that are known; nil if the job does not exist
	skipped map[string]bool  // jobs that could not be read

	downstream map[string]string // for each job that must exist, one job that links to it
	needValues map[string]bool   // added jobs with a parameter for which needsValue is true
}

// NewChecker returns a Checker that reads from store the jobs that it was not told about.
func NewChecker(store health.JobReader) *Checker {
	return &Checker{
		store:      store,
		joins:      map[string]bool{},
		jobs:       health.KnownJobs{},
		skipped:    map[string]bool{},
		downstream: map[string]string{},
		needValues: map[string]bool{},
	}
}

// Add selects job for the check if it is a join or needs a parameter value. It also selects
// the downstream jobs that job has lost since the definition old, which may be nil.
func (c *Checker) Add(old, job *core.Job) {
	if len(job.Requires) > 0 {
		c.joins[job.ID] = true
		c.jobs[job.ID] = linksOf(job, nil)
	}
	if slices.ContainsFunc(job.Params, needsValue) {
		c.needValues[job.ID] = true
	}
	if old == nil {
		return
	}
	for _, id := range slices.Concat(old.OnSuccess, old.OnEnd) {
		if !health.Delivers(job, id) {
			c.joins[id] = true
		}
	}
}

// AddDownstream makes Check report it if the job id, to which upstream links, does not exist or needs
// a parameter value.
func (c *Checker) AddDownstream(upstream, id string) { c.downstream[id] = upstream }

// Assume makes the check use job instead of the stored definition. file is the name of the job file
// that defines the job, or "".
func (c *Checker) Assume(job *core.Job, file string) {
	var source *jobtype.Source
	if file != "" {
		source = &jobtype.Source{Name: file}
	}
	c.jobs[job.ID] = linksOf(job, source)
}

// AssumeDeleted makes the check treat a job as deleted.
func (c *Checker) AssumeDeleted(id string) { c.jobs[id] = nil }

// Involved returns the IDs of the selected jobs and of the jobs that they require.
func (c *Checker) Involved(ctx context.Context) map[string]bool {
	ids := maps.Clone(c.joins)
	maps.Copy(ids, c.needValues)
	for id := range c.downstream {
		ids[id] = true
	}
	for id := range c.joins {
		for _, upstream := range c.requiredBy(ctx, id) {
			ids[upstream] = true
		}
	}
	return ids
}

// Check returns the findings for the selected jobs, ordered by the ID of the join. It ignores jobs
// that it cannot read, because the result is only a warning.
func (c *Checker) Check(ctx context.Context) Findings {
	found := c.findings(ctx, nil)
	for _, id := range slices.Sorted(maps.Keys(c.downstream)) {
		c.load(ctx, id)
		if c.jobs.Absent(id) {
			found.DanglingLinks = append(found.DanglingLinks, Dangling{Job: c.downstream[id], Downstream: id})
		}
		found.MissingValues = append(found.MissingValues, c.missingValues(ctx, c.downstream[id], id)...)
	}
	return found
}

// findings is like Check, but also checks the time windows of the jobs in downstream.
func (c *Checker) findings(ctx context.Context, downstream []string) Findings {
	joins := slices.AppendSeq(slices.Clone(downstream), maps.Keys(c.joins))
	slices.Sort(joins)

	var found Findings
	for _, join := range slices.Compact(joins) {
		if c.joins[join] {
			found.BrokenLinks = append(found.BrokenLinks, c.brokenLinks(ctx, join)...)
		}
		if window := c.checkWindow(ctx, join); window != nil {
			found.WideWindows = append(found.WideWindows, *window)
		}
	}
	return found
}

// CheckJoinsOf checks job if it is a join, the time windows and parameters of its downstream jobs, and
// the joins to which it has lost a link since the definition old. old may be nil.
func (c *Checker) CheckJoinsOf(ctx context.Context, old, job *core.Job) Findings {
	c.Add(old, job)
	c.Assume(job, "")
	found := c.findings(ctx, slices.Concat(job.OnSuccess, job.OnEnd))
	for _, id := range Downstream(job) {
		found.MissingValues = append(found.MissingValues, c.missingValues(ctx, job.ID, id)...)
	}
	return found
}

// Downstream returns the sorted IDs of the jobs to which job links.
func Downstream(job *core.Job) []string {
	ids := slices.Concat(job.OnSuccess, job.OnFailure, job.OnEnd)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// MissingDownstream returns the downstream jobs of job that do not exist. This is not an error,
// because they may be added later.
func (c *Checker) MissingDownstream(ctx context.Context, job *core.Job) []string {
	return slices.DeleteFunc(Downstream(job), func(id string) bool {
		c.load(ctx, id)
		stored, known := c.jobs[id]
		return !known || stored != nil
	})
}

func (c *Checker) brokenLinks(ctx context.Context, join string) []Broken {
	var broken []Broken
	for _, id := range c.requiredBy(ctx, join) {
		c.load(ctx, id)
		if link := c.jobs.BrokenLink(join, id); link != nil {
			broken = append(broken, Broken{Job: join, Upstream: id, Problem: "its required job " + id + " " + link.State, Remedy: link.Remedy.String()})
		}
	}
	return broken
}

func (c *Checker) checkWindow(ctx context.Context, join string) *WideWindow {
	ids := c.requiredBy(ctx, join)
	if len(ids) == 0 {
		return nil
	}
	for _, id := range ids {
		c.load(ctx, id)
	}
	job := &c.jobs[join].Job
	if job.RequiresWithin > 0 {
		return wideWindow(job, c.jobs.Upstream(job), time.Now())
	}
	if missing := c.jobs.MissingWindow(job, time.Now()); missing.Exists() {
		return &WideWindow{Job: join, Problem: missing.Cause, Remedy: missing.Remedy.String()}
	}
	return nil
}

func (c *Checker) requiredBy(ctx context.Context, id string) []string {
	c.load(ctx, id)
	if job := c.jobs[id]; job != nil && !job.Deleted {
		return job.Requires
	}
	return nil
}

// load reads a job from the store, unless the job is known or an earlier read has failed.
func (c *Checker) load(ctx context.Context, id string) {
	if _, known := c.jobs[id]; known || c.skipped[id] {
		return
	}
	if err := c.jobs.Read(ctx, c.store, id); err != nil {
		c.skipped[id] = true
	}
	if job := c.jobs[id]; job != nil && job.Problem == "" && !job.Deleted {
		c.jobs[id] = linksOf(&job.Job, job.Source)
	}
}
