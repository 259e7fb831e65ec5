package jobsync

import (
	"context"
	"iter"
	"log/slog"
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

	invalid map[string]error // see payloadErrors
}

// Read reads the named job file, or standard input if name is "-".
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
	source, err := sourceOf(file.Name, name)
	if err != nil {
		return nil, err
	}
	return &File{File: file, Source: source, invalid: payloadErrors(file.Jobs)}, nil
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
	if name != "" || path == "-" {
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
// import.
func (f *File) describe(r *core.PutResult, total int) (jobfile.Change, error) {
	ch, err := f.ChangeOf(r)
	if len(f.Progress[r.Job.ID].Skips) > 0 && ch.Kind == jobfile.Create && ch.Note == "" {
		ch.Note = "with its skips"
	}
	newTiming := ch.Kind == jobfile.Create || slices.Contains(ch.Fields, "schedule") || slices.Contains(ch.Fields, "requires")
	if err == nil && ch.Note == "" && total <= output.MaxRows && newTiming {
		now := time.Now()
		ch.Note = jobtext.DescribeSchedule(r.Job, r.Job.Schedule.For(r.Job.ID).Next(now), now)
	}
	if ch.Kind == jobfile.Update && r.OldSource != "" && r.OldSource != f.Source {
		ch.Note = strings.TrimPrefix(ch.Note+"; warning: replaces the job from "+r.OldSource+"; to keep both, rename one", "; ")
	}
	if r.StaysPaused {
		ch.Note = strings.TrimPrefix(ch.Note+"; stays paused, because a file never resumes a job; use belfry job resume", "; ")
	}
	// Without --strict, an invalid payload is only a warning, so that it cannot block the other jobs.
	if invalid := f.invalid[r.Job.ID]; invalid != nil {
		ch.Note = strings.TrimSuffix("warning: "+invalid.Error()+"; "+ch.Note, "; ")
	}
	return ch, err
}

// LogInvalidPayloads warns about each job whose payload a built-in handler would refuse.
func (f *File) LogInvalidPayloads(log *slog.Logger) {
	for i := range f.Jobs {
		if err := f.invalid[f.Jobs[i].ID]; err != nil {
			log.Warn("invalid payload in the jobs file", slog.String("job", f.Jobs[i].ID), slog.Any("error", err))
		}
	}
}

// CalendarChanges lists the file's calendars that an import will create, and those that differ
// from the stored ones.
func (f *File) CalendarChanges(ctx context.Context, s client.CalendarManager) ([]jobfile.Change, error) {
	if len(f.Calendars) == 0 {
		return nil, nil
	}
	stored, err := s.Calendars(ctx)
	if err != nil {
		return nil, err
	}
	var changes []jobfile.Change
	for _, c := range f.Calendars {
		id := "calendar " + c.Name
		switch i := slices.IndexFunc(stored, func(old core.Calendar) bool { return old.Name == c.Name }); {
		case i < 0:
			changes = append(changes, jobfile.Change{ID: id, Kind: jobfile.Create})
		case !slices.Equal(stored[i].Days, slices.SortedStableFunc(slices.Values(c.Days), core.DayOff.Compare)):
			const note = "the stored calendar has different dates and was kept; use belfry calendar put to replace it"
			changes = append(changes, jobfile.Change{ID: id, Kind: jobfile.Same, Note: note})
		}
	}
	return changes, nil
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
	for job, err := range jobsFrom(ctx, s, f.Source, progressed) {
		switch {
		case err != nil:
			return nil, 0, err
		case has[job.ID]:
			kept++
		default:
			removed = append(removed, job.ID)
		}
	}
	return removed, kept, nil
}

// jobsFrom returns an iterator over the stored jobs that came from source. It calls
// progressed for every stored job.
func jobsFrom(ctx context.Context, s client.JobReader, source string, progressed func()) iter.Seq2[core.JobStatus, error] {
	return func(yield func(core.JobStatus, error) bool) {
		if source == "" {
			return
		}
		for job, err := range s.Jobs(ctx, core.JobQuery{SkipTasks: true}) {
			progressed()
			if (err != nil || job.Source != nil && job.Source.Name == source) && !yield(job, err) {
				return
			}
		}
	}
}
