package jobsync

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/jobfile"
)

// maxListedPayloads is the number of invalid payloads that an error describes.
const maxListedPayloads = 20

// invalidPayloads collects the jobs whose payload a built-in handler would refuse.
type invalidPayloads struct {
	listed []error
	count  int
}

func (p *invalidPayloads) check(job *core.Job) {
	err := handlers.Check(job)
	if err == nil {
		return
	}
	p.count++
	if p.count <= maxListedPayloads {
		p.listed = append(p.listed, fmt.Errorf("job %q: %w", job.ID, err))
	}
}

func (p *invalidPayloads) err() error {
	if p.count == 0 {
		return nil
	}
	summary := fmt.Errorf("the file was not imported, because --strict found %s; correct the file", output.Plural(p.count, "invalid payload"))
	return &cmdutil.UsageError{Err: errors.Join(errors.Join(p.listed...), summary)}
}

// CheckPayloads returns a usage error if a built-in handler would refuse the payload of any job.
func (f *File) CheckPayloads() error {
	var invalid invalidPayloads
	for i := range f.Jobs {
		invalid.check(&f.Jobs[i])
	}
	return invalid.err()
}

// CheckPayloads is like [File.CheckPayloads]. It reads the file once more.
func (f *Stream) CheckPayloads(ctx context.Context) error {
	var invalid invalidPayloads
	if err := f.eachJob(ctx, invalid.check); err != nil {
		return err
	}
	return invalid.err()
}

// unsafePayload returns the error in the payload of a job with parameters. Such a job is rejected even
// without --strict, because its payload could make a command of a value.
func unsafePayload(job *core.Job) error {
	if len(job.Params) == 0 {
		return nil
	}
	return handlers.Check(job)
}

// rejectUnsafe reports the jobs with an unsafe payload, and removes them from the page.
func (f *Stream) rejectUnsafe(page *jobfile.File, report func(jobfile.Change, error) error) (err error) {
	page.Jobs = slices.DeleteFunc(slices.Clone(page.Jobs), func(job core.Job) bool {
		invalid := unsafePayload(&job)
		if invalid != nil && err == nil {
			f.notApplied[job.ID] = true
			err = report(jobfile.Change{ID: job.ID}, fmt.Errorf("job %q: %w", job.ID, invalid))
		}
		return invalid != nil
	})
	return err
}
