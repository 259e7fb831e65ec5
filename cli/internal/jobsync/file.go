package jobsync

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/jobfile"
)

// A File is a job file together with the source name that is stored in its jobs.
type File struct {
	*jobfile.File

	Source string // the file's name field, or else its absolute path; empty for unnamed standard input
}

// Read reads and validates the named job file, or standard input if name is "-".
func Read(env *cmdutil.Env, name string) (*File, error) {
	in := env.Stdin
	if name != "-" {
		f, err := openFile(name)
		if err != nil {
			return nil, err
		}
		defer f.Close() //nolint:errcheck // the file is only read
		in = f
	}
	file, err := jobfile.Read(cmdutil.DisplayName(name), in)
	if err != nil {
		return nil, &cmdutil.UsageError{Err: err}
	}
	if err := validateJobs(file.Jobs); err != nil {
		return nil, err
	}
	source, err := sourceOf(file.Name, name)
	if err != nil {
		return nil, err
	}
	return &File{File: file, Source: source}, nil
}

func openFile(name string) (*os.File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, cmdutil.Usagef("cannot read the jobs: %w; give a job file, or \"-\" for standard input", err)
	}
	return f, nil
}

// sourceOf returns the source of the file at path, whose name field has the given value.
func sourceOf(name, path string) (string, error) {
	if name != "" || isPipe(path) {
		return name, nil
	}
	source, err := filepath.Abs(path)
	if err != nil {
		return "", cmdutil.Usagef("cannot read the jobs: %w", err)
	}
	return source[max(0, len(source)-maxSource):], nil
}

// maxSource is the maximum number of bytes of a path that is stored as a job's source.
const maxSource = 200

// describe is like [File.ChangeOf] but adds notes for the user. total is the number of jobs in the
// import, and formerOwner names the file that the job has left, if any.
func (f *File) describe(r *core.PutResult, total int, formerOwner string) (jobfile.Change, error) {
	ch, err := f.ChangeOf(r)
	if len(f.Progress[r.Job.ID].Skips) > 0 && ch.Kind == jobfile.Create && ch.Note == "" {
		ch.Note = "with its skips"
	}
	newTiming := ch.Kind == jobfile.Create || slices.Contains(ch.Fields, "schedule") || slices.Contains(ch.Fields, "requires")
	if err == nil && ch.Note == "" && total <= output.MaxRows && newTiming {
		ch.Note = jobtext.DescribeSchedule(r.Job, r.Next, time.Now())
	}
	if err == nil && formerOwner != "" {
		ch.Note = strings.TrimPrefix(ch.Note+"; came from "+formerOwner, "; ")
	}
	if r.StaysPaused {
		ch.Note = strings.TrimPrefix(ch.Note+"; stays paused, because a file never resumes a job; use belfry job resume", "; ")
	}
	return ch, err
}

// ChangeOf converts the result of storing a job to a [jobfile.Change].
func (f *File) ChangeOf(r *core.PutResult) (jobfile.Change, error) {
	ch := jobfile.Change{ID: r.Job.ID, Kind: jobfile.Create}
	if lapsed := f.Lapsed[r.Job.ID]; r.Err != nil && lapsed != nil {
		return ch, lapsed // this error includes the line number
	}
	if r.Err != nil {
		return ch, r.Err
	}
	switch older := r.Old != nil && r.Job.Revision != 0 && r.Job.Revision < r.Old.Revision; {
	case r.Kind == core.PutSame && !older:
		ch.Kind = jobfile.Same
	case r.Old != nil:
		changes, err := jobfile.Diff([]core.Job{*r.Old}, []core.Job{*r.Job})
		if err != nil {
			return ch, err
		}
		ch = changes[0]
	}
	if r.Paused {
		ch.Fields = append(ch.Fields, "paused")
		if ch.Kind == jobfile.Same {
			ch.Kind = jobfile.Update
		}
	}
	if r.Finished && r.Kind != core.PutSame {
		ch.Note = "finished: " + r.Job.Schedule.String() + " has no fire time left"
	}
	return ch, nil
}

// RemovedJobs returns the IDs of the stored jobs that came from this file but have been removed
// from it. kept is the number of stored jobs that came from the file and are still in it.
func (f *File) RemovedJobs(ctx context.Context, s client.JobReader, progressed func()) (removed []string, kept int, err error) {
	has := make(map[string]bool, len(f.Jobs))
	for i := range f.Jobs {
		has[f.Jobs[i].ID] = true
	}
	if f.Source == "" {
		return nil, 0, nil
	}
	for job, err := range s.Jobs(ctx, core.JobQuery{SkipTasks: true}) {
		progressed()
		switch {
		case err != nil:
			return nil, 0, err
		case job.Source == nil || job.Source.Name != f.Source:
		case has[job.ID]:
			kept++
		default:
			removed = append(removed, job.ID)
		}
	}
	return removed, kept, nil
}
