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

// err returns an error if a payload was invalid. check names the rule that rejects the file.
func (p *invalidPayloads) err(check string) error {
	if p.count == 0 {
		return nil
	}
	summary := fmt.Errorf("the file was not imported, because %s found %s; correct the file", check, output.Plural(p.count, "invalid payload"))
	return &cmdutil.UsageError{Err: errors.Join(errors.Join(p.listed...), summary)}
}

// CheckPayloads returns a usage error if a built-in handler would refuse the payload of any job.
func (f *File) CheckPayloads() error {
	return f.checkPayloads("--strict", func(*core.Job) bool { return true })
}

func (f *File) checkPayloads(check string, selected func(*core.Job) bool) error {
	var invalid invalidPayloads
	for i := range f.Jobs {
		if job := &f.Jobs[i]; selected(job) {
			invalid.check(job)
		}
	}
	return invalid.err(check)
}

// CheckPayloads is like [File.CheckPayloads]. It reads the file once more.
func (f *Stream) CheckPayloads(ctx context.Context) error {
	var invalid invalidPayloads
	if err := f.eachJob(ctx, invalid.check); err != nil {
		return err
	}
	return invalid.err("--strict")
}

// alwaysStrict reports whether an invalid payload rejects a job even without --strict. The payload of a
// job with parameters could allow command injection.
func alwaysStrict(job *core.Job) bool { return len(job.Params) > 0 }

// CheckUnsafe is like [File.CheckPayloads], but checks only the jobs that are rejected even without --strict.
func (f *File) CheckUnsafe() error {
	return f.checkPayloads("the check of jobs with parameters", alwaysStrict)
}

// rejectUnsafe reports the jobs with an unsafe payload, and returns the other jobs.
func (f *Stream) rejectUnsafe(jobs []core.Job, report func(jobfile.Change, error) error) (safe []core.Job, err error) {
	safe = slices.DeleteFunc(slices.Clone(jobs), func(job core.Job) bool {
		if !alwaysStrict(&job) {
			return false
		}
		invalid := handlers.Check(&job)
		if invalid != nil && err == nil {
			f.notApplied[job.ID] = true
			err = report(jobfile.Change{ID: job.ID}, fmt.Errorf("job %q: %w", job.ID, invalid))
		}
		return invalid != nil
	})
	return safe, err
}
