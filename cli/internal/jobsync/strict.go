package jobsync

import (
	"context"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/jobfile"
)

// payloadErrors returns, by job ID, why a built-in handler would refuse a payload.
func payloadErrors(jobs []core.Job) map[string]error {
	invalid := map[string]error{}
	for i := range jobs {
		if err := handlers.Check(&jobs[i]); err != nil {
			invalid[jobs[i].ID] = err
		}
	}
	return invalid
}

// maxListedPayloads is the number of invalid payloads that an error describes.
const maxListedPayloads = 20

// invalidPayloads collects the jobs whose payload a built-in handler would refuse.
type invalidPayloads struct {
	listed []error
	count  int
}

func (p *invalidPayloads) add(job *core.Job, err error) {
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
			invalid.add(job, f.invalid[job.ID])
		}
	}
	return invalid.err(check)
}

// CheckPayloads is like [File.CheckPayloads]. It reads the file once more.
func (f *Stream) CheckPayloads(ctx context.Context) error {
	var invalid invalidPayloads
	if err := f.eachJob(ctx, func(job *core.Job) { invalid.add(job, handlers.Check(job)) }); err != nil {
		return err
	}
	f.payloadsValid = invalid.count == 0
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
func (f *Stream) rejectUnsafe(page *File, report func(*result) error) ([]core.Job, error) {
	safe := make([]core.Job, 0, len(page.Jobs))
	for i := range page.Jobs {
		job := &page.Jobs[i]
		invalid := page.invalid[job.ID]
		if invalid == nil || !alwaysStrict(job) {
			safe = append(safe, *job)
			continue
		}
		f.notApplied[job.ID] = true
		if err := report(&result{change: jobfile.Change{ID: job.ID}, rejection: fmt.Errorf("job %q: %w", job.ID, invalid)}); err != nil {
			return nil, err
		}
	}
	return safe, nil
}
