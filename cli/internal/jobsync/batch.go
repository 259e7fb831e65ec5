package jobsync

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/joblinks"
)

// A Batch holds the job files that one command checks or imports together.
type Batch struct {
	Len int // number of jobs

	calendars []core.Calendar // from all files
	files     []*stream

	// Set by Scan.
	takeFrom  []string            // stored sources that have lost a job to another file of the batch
	uncertain map[string]*Removal // the uncertain sources that declare a job of the batch

	links      *joblinks.Checker // set by put
	notApplied map[string]bool   // jobs that put has rejected, or ignored because of their revision
}

// Open validates the job files that args name. Each argument is a file, a directory, or "-" for
// standard input. The caller must call Close.
func Open(ctx context.Context, env *cmdutil.Env, args []string) (*Batch, error) {
	b := &Batch{}
	err := b.open(ctx, env, args)
	if err == nil {
		err = b.combine()
	}
	if err != nil {
		b.Close()
		return nil, &cmdutil.UsageError{Err: err}
	}
	return b, nil
}

// open adds the readable files to the batch, and returns the errors of all others.
func (b *Batch) open(ctx context.Context, env *cmdutil.Env, args []string) error {
	inputs, err := inputsOf(args)
	errs := []error{err}
	for _, in := range inputs {
		f, err := openStream(ctx, env, in)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		b.files = append(b.files, f)
		b.Len += f.Len
	}
	return errors.Join(errs...)
}

// combine collects the calendars, and returns the conflicts between the files' names and calendars.
func (b *Batch) combine() error {
	var errs []error
	for _, f := range b.files {
		if first := b.fileWithSource(f.source); first != f && f.Name != "" {
			errs = append(errs, fmt.Errorf("%s: %s also has the name %q, so each file would prune the other's jobs; give each file a unique name",
				f.displayName, first.displayName, f.Name))
		}
		for _, c := range f.Calendars {
			switch i := indexOfCalendar(b.calendars, c.Name); {
			case i < 0:
				b.calendars = append(b.calendars, c)
			case !slices.Equal(b.calendars[i].Days, c.Days):
				errs = append(errs, fmt.Errorf("%s: another file defines the calendar %q differently; define it in one file only", f.displayName, c.Name))
			}
		}
	}
	return errors.Join(errs...)
}

// Close releases the files.
func (b *Batch) Close() {
	for _, f := range b.files {
		f.close()
	}
}

// Prunable reports whether the earlier imports of every file can be found in the store.
func (b *Batch) Prunable() bool { return b.fileWithSource("") == nil }

// fileOf returns the first file that defines a job, or nil.
func (b *Batch) fileOf(id string) *stream {
	return b.firstFile(func(f *stream) bool { return f.MayContain(id) })
}

// fileWithSource returns the first file with the given name or path, or nil.
func (b *Batch) fileWithSource(source string) *stream {
	return b.firstFile(func(f *stream) bool { return f.source == source })
}

func (b *Batch) firstFile(match func(*stream) bool) *stream {
	if i := slices.IndexFunc(b.files, match); i >= 0 {
		return b.files[i]
	}
	return nil
}
