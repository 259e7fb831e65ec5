package jobsync

import (
	"context"
	"fmt"
	"strconv"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobsource"
	"github.com/belfry-io/belfry/internal/joblinks"
	"github.com/belfry-io/belfry/jobfile"
)

// A Report receives the result for one job, which is a change or the reason for a rejection. An error
// from it stops the import.
type Report func(change jobfile.Change, rejection error) error

// Preview checks every job and reports what [Batch.Put] would do.
func (b *Batch) Preview(ctx context.Context, s client.Client, report Report) error {
	return b.put(ctx, s, core.PutOptions{DryRun: true}, report)
}

// Put stores the calendars and jobs. Call it only if [Batch.Preview] has rejected no job.
func (b *Batch) Put(ctx context.Context, s client.Client, report Report) error {
	return b.put(ctx, s, core.PutOptions{}, report)
}

func (b *Batch) put(ctx context.Context, s client.Client, o core.PutOptions, report Report) error {
	b.links = joblinks.NewChecker(s)
	b.notApplied = map[string]bool{}
	o.Calendars, o.TakeFrom = b.calendars, b.takeFrom
	for _, f := range b.files {
		o.Source = jobsource.Join(f.source, f.origin.String())
		for page, err := range f.Pages() {
			if err != nil {
				return fmt.Errorf("read the jobs: %w", err)
			}
			if err := b.putPage(ctx, s, f, page, o, report); err != nil {
				return err
			}
			if !o.DryRun {
				o.Calendars = nil // they exist now
			}
		}
	}
	return nil
}

func (b *Batch) putPage(ctx context.Context, s client.Client, f *stream, page *jobfile.File, o core.PutOptions, report Report) (err error) {
	jobs := page.Jobs
	if o.DryRun {
		if jobs, err = b.validJobs(f, jobs, report); err != nil {
			return err
		}
	}
	file := &File{File: page, Source: f.source}
	o.Paused, o.Progress = page.Paused, page.Progress
	for r, err := range s.PutAll(ctx, jobs, o) {
		if err != nil {
			return err
		}
		cmdutil.LimitGarbage()
		if o.DryRun && r.Err == nil {
			r.Err = b.checkOwner(&r)
		}
		ch, rejection := file.describe(&r, b.Len, b.formerOwner(f, r.OldSource))
		b.noteLinks(&r, ch.Kind)
		if err := report(ch, f.locate(rejection)); err != nil {
			return err
		}
	}
	return nil
}

// formerOwner names the stored source of a job of f. It returns "" if the job keeps its owner, or had none.
func (b *Batch) formerOwner(f *stream, source string) string {
	if file := jobsource.File(source); jobsource.IsOwner(file) && file != f.source {
		return strconv.Quote(file)
	}
	if owner := b.uncertain[source]; owner != nil && owner.file == f.source {
		return owner.File()
	}
	return ""
}

// validJobs reports the jobs of f that can be rejected without a store, and returns the others.
func (b *Batch) validJobs(f *stream, jobs []core.Job, report Report) ([]core.Job, error) {
	valid := make([]core.Job, 0, len(jobs))
	for i := range jobs {
		job := &jobs[i]
		invalid := validateJob(job)
		if first := b.fileOf(job.ID); first != f {
			invalid = fmt.Errorf("job %q: %s also defines this ID; rename one of the jobs", job.ID, first.displayName)
		}
		if invalid == nil {
			valid = append(valid, *job)
			continue
		}
		b.notApplied[job.ID] = true
		if err := report(jobfile.Change{ID: job.ID}, &cmdutil.UsageError{Err: f.locate(invalid)}); err != nil {
			return nil, err
		}
	}
	return valid, nil
}

// checkOwner rejects a job that the store lets a file replace, but that may be someone else's. A file
// adopts a manually created job only if the definitions agree, as after an export. An uncertain source
// counts as moved or renamed only if the batch has all of its jobs, unchanged.
func (b *Batch) checkOwner(r *core.PutResult) error {
	changed := r.Kind == core.PutChanged
	switch owner := b.uncertain[r.OldSource]; {
	case r.OldSource == "" && changed:
		return cmdutil.Usagef("job %q: the stored job has another definition and came from no job file; "+
			"choose another ID, delete the stored job, or first import the file with the definition from belfry job export "+
			`(standard input needs a top-level "name" for that)`, r.Job.ID)
	case owner != nil && (changed || owner.hasUndefinedJob):
		return cmdutil.Usagef("job %q: the job belongs to the job file %s; choose another ID, "+
			"or, if you have moved or renamed that file, import it once with its jobs unchanged", r.Job.ID, owner.File())
	}
	return nil
}
