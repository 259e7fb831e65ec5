package jobsync

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobsource"
	"github.com/belfry-io/belfry/jobfile"
)

// A stream is like a [File] of any size, whose jobs are not held in memory.
type stream struct {
	*jobfile.Stream

	displayName string
	path        string           // absolute
	source      string           // see [File.Source]
	directory   *directory       // see [input]
	origin      jobsource.Origin // [Batch.Scan] sets the directory's ID

	file  *os.File
	spool cmdutil.Spool // a copy of input that can be read only once
}

// openStream validates a job file. The caller must call close.
func openStream(ctx context.Context, env *cmdutil.Env, in input) (*stream, error) {
	f := &stream{displayName: cmdutil.DisplayName(in.path), directory: in.directory, origin: jobsource.Origin{Location: in.location}}
	f.path, _ = filepath.Abs(in.path) // expand has reported any error
	if err := f.open(ctx, env, in.path); err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

func (f *stream) open(ctx context.Context, env *cmdutil.Env, name string) error {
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
	f.source, err = sourceOf(f.Name, name)
	return err
}

// input returns the named input in a form that can be read several times.
func (f *stream) input(env *cmdutil.Env, name string) (_ io.ReadSeeker, err error) {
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

// close releases the input.
func (f *stream) close() {
	if f.spool.Close(); f.file != nil {
		_ = f.file.Close() // the file is only read
	}
}

// eachJob reads the file once more, and calls visit for each job.
func (f *stream) eachJob(ctx context.Context, visit func(*core.Job)) error {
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

// locate adds the file's name to an error that lacks it. It returns nil if err is nil.
func (f *stream) locate(err error) error {
	if err == nil || cmdutil.IsType[*jobfile.Error](err) {
		return err
	}
	return fmt.Errorf("%s: %w", f.displayName, err)
}
