package jobsync

import (
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// validateJob finds the faults of a job in a file that neither the file format nor the store rejects.
func validateJob(job *core.Job) error {
	if job.IsTask() {
		return fmt.Errorf("job %q: the ID belongs to a task, which an import could run a second time; "+
			"remove the task from the file, and move tasks with belfry backup or belfry migrate", job.ID)
	}
	err := handlers.Check(job)
	if err == nil {
		_, err = health.SuccessWithin(job.Labels)
	}
	if err != nil {
		return fmt.Errorf("job %q: %w", job.ID, err)
	}
	return nil
}

// maxRejections is the number of rejected jobs that an error describes.
const maxRejections = 20

// Rejections collects the reasons why an import cannot be applied, in constant memory.
type Rejections struct {
	Count int

	listed []error
}

// Add records why a job was rejected. It ignores nil.
func (r *Rejections) Add(err error) {
	if err == nil {
		return
	}
	r.Count++
	if r.Count <= maxRejections {
		r.listed = append(r.listed, err)
	}
}

// Err returns the reasons followed by their consequence, or nil if no job was rejected.
func (r *Rejections) Err(consequence string) error {
	if r.Count == 0 {
		return nil
	}
	return errors.Join(errors.Join(r.listed...), fmt.Errorf("%s, because of %s", consequence, output.Plural(r.Count, "rejected job")))
}

// NothingImported is the consequence of a rejection that precedes the first write.
const NothingImported = "nothing was imported"

// validateJobs returns a usage error if [validateJob] rejects any of the jobs.
func validateJobs(jobs []core.Job) error {
	var rejected Rejections
	for i := range jobs {
		rejected.Add(validateJob(&jobs[i]))
	}
	if err := rejected.Err(NothingImported); err != nil {
		return &cmdutil.UsageError{Err: err}
	}
	return nil
}
