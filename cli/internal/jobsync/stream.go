package jobsync

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/joblinks"
	"github.com/belfry-io/belfry/jobfile"
)

// A Stream is like a [File] of any size, whose jobs are not held in memory.
type Stream struct {
	*jobfile.Stream

	Source string // see [File.Source]

	file  *os.File
	spool cmdutil.Spool // a copy of input that can be read only once

	displayName   string
	links         *joblinks.Checker // set by Put
	notApplied    map[string]bool   // jobs that Put has rejected, or ignored because of their revision
	payloadsValid bool              // CheckPayloads has accepted every payload
}

// Open validates the named job file, or standard input if name is "-". The caller must call Close.
func Open(ctx context.Context, env *cmdutil.Env, name string) (*Stream, error) {
	f := &Stream{displayName: cmdutil.DisplayName(name)}
	if err := f.open(ctx, env, name); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (f *Stream) open(ctx context.Context, env *cmdutil.Env, name string) error {
	in, err := f.input(env, name)
	if err != nil {
		return err
	}
	progress := env.NewProgress("checked", 0)
	defer progress.Clear()
	f.Stream, err = jobfile.OpenStream(cmdutil.DisplayName(name), in, func(jobs int) error {
		progress.Add(jobs)
		cmdutil.LimitGarbage()
		return ctx.Err()
	})
	if err != nil {
		return &cmdutil.UsageError{Err: err}
	}
	f.Source, err = sourceOf(f.Name, name)
	return err
}

// input returns the named input in a form that can be read several times.
func (f *Stream) input(env *cmdutil.Env, name string) (_ io.ReadSeeker, err error) {
	in := env.Stdin
	if name != "-" {
		if f.file, err = openFile(name); err != nil {
			return nil, err
		}
		if info, err := f.file.Stat(); err == nil && info.Mode().IsRegular() {
			return f.file, nil
		}
		in = f.file
	}
	if _, err := io.Copy(&f.spool, io.LimitReader(in, maxSpooled+1)); err != nil {
		return nil, cmdutil.Usagef("cannot read the job file %s: %w", cmdutil.DisplayName(name), err)
	}
	if f.spool.Len() > maxSpooled {
		return nil, cmdutil.Usagef("%s is larger than %d GiB; save the jobs to a regular file and import that file", cmdutil.DisplayName(name), maxSpooled>>30)
	}
	return f.spool.Reader()
}

// maxSpooled keeps endless input from filling the disk.
const maxSpooled = 4 << 30

// Close releases the input.
func (f *Stream) Close() {
	if f.spool.Close(); f.file != nil {
		_ = f.file.Close() // the file is only read
	}
}

// eachJob reads the file once more, and calls visit for each job.
func (f *Stream) eachJob(ctx context.Context, visit func(*core.Job)) error {
	for page, err := range f.Pages() {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return fmt.Errorf("read the jobs: %w", err)
		}
		for i := range page.Jobs {
			visit(&page.Jobs[i])
		}
		cmdutil.LimitGarbage()
	}
	return nil
}

// Put stores the file's jobs and calls report with the result for each job. If dry is true, it only
// computes the results. It stops if report returns an error.
func (f *Stream) Put(ctx context.Context, s client.Client, dry bool, report func(jobfile.Change, error) error) error {
	return f.put(ctx, s, joblinks.NewChecker(s), dry, func(r *result) error { return report(r.change, r.rejection) })
}

// A result describes the import of one job.
type result struct {
	change         jobfile.Change
	rejection      error
	invalidPayload error // set if the payload is invalid but does not cause the rejection
}

// put is like Put, but passes the jobs to a checker that several files can share.
func (f *Stream) put(ctx context.Context, s client.Client, links *joblinks.Checker, dry bool, report func(*result) error) error {
	f.links = links
	f.notApplied = map[string]bool{}
	calendars := f.Calendars
	for page, err := range f.Pages() {
		if err != nil {
			return fmt.Errorf("read the jobs: %w", err)
		}
		file := f.fileOf(page)
		jobs, err := f.rejectUnsafe(file, report)
		if err != nil {
			return err
		}
		o := core.PutOptions{Source: f.Source, Paused: page.Paused, Progress: page.Progress, Calendars: calendars, DryRun: dry}
		for r, err := range s.PutAll(ctx, jobs, o) {
			if err == nil {
				cmdutil.LimitGarbage()
				ch, rejection := file.describe(&r, f.Len)
				f.noteLinks(&r, ch.Kind)
				err = report(&result{change: ch, rejection: rejection, invalidPayload: file.invalid[ch.ID]})
			}
			if err != nil {
				return err
			}
		}
		if !o.DryRun {
			calendars = nil // they exist now
		}
	}
	return nil
}

// fileOf returns one page of the stream as a File.
func (f *Stream) fileOf(page *jobfile.File) *File {
	file := &File{File: page, Source: f.Source}
	if !f.payloadsValid {
		file.invalid = payloadErrors(page.Jobs)
	}
	return file
}

// RemovedJobs adds to ids the stored jobs that came from this file but have been removed from it. It
// also adds them to paused if they are paused.
func (f *Stream) RemovedJobs(ctx context.Context, s client.JobReader, ids, paused *cmdutil.IDList, progressed func()) error {
	for job, err := range jobsFrom(ctx, s, f.Source, func() { progressed(); cmdutil.LimitGarbage() }) {
		if err != nil {
			return err
		}
		if f.MayContain(job.ID) { // a hash collision keeps a job and never deletes one
			continue
		}
		if err := ids.Add(job.ID); err != nil {
			return err
		}
		if job.Paused != nil {
			if err := paused.Add(job.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

// CalendarChanges is like [File.CalendarChanges].
func (f *Stream) CalendarChanges(ctx context.Context, s client.CalendarManager) ([]jobfile.Change, error) {
	return (&File{File: &jobfile.File{Calendars: f.Calendars}}).CalendarChanges(ctx, s)
}
