package jobsync

import (
	"cmp"
	"context"
	"crypto/rand"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// A Removal holds the stored jobs of one source that no file of the batch defines.
type Removal struct {
	Source      string // as stored
	IDs, Paused cmdutil.IDList

	// Uncertain is true if the source may be a file of the batch, or may have been deleted from one of
	// its directories, but could also be someone else's. Its jobs are reported and left alone.
	Uncertain bool

	file            string // the source without its origin
	origin          jobsource.Origin
	definedBy       []*stream // the files that define the source's other jobs
	hasUndefinedJob bool      // no file defines one of the jobs that the source still declares
}

// File names the source in a message.
func (r *Removal) File() string {
	if !jobsource.IsName(r.file) || r.origin.Location == "" {
		return strconv.Quote(r.file)
	}
	return strconv.Quote(r.file) + " at " + r.origin.Location
}

// Removals holds the results of [Batch.Scan]. The caller must call Close.
type Removals []*Removal

// Close releases the lists.
func (all Removals) Close() {
	for _, r := range all {
		r.close()
	}
}

func (r *Removal) close() {
	r.IDs.Close()
	r.Paused.Close()
}

// Scan compares the batch with the stored jobs, and must precede [Batch.Preview]. It returns the jobs
// that were removed from the files, or whose file was deleted from a directory of the batch. It calls
// progressed for every stored job.
func (b *Batch) Scan(ctx context.Context, s client.JobReader, progressed func()) (Removals, error) {
	stored, err := b.scan(ctx, s, progressed)
	if err != nil {
		stored.Close()
		return nil, err
	}
	b.identifyDirectories(stored)
	moved := movedDirectories(stored)

	var removals Removals
	b.uncertain = map[string]*Removal{}
	for _, r := range stored {
		r.Uncertain = !b.owns(r)
		if r.Uncertain && !b.mayOwn(r) && !moved[r.origin.DirectoryID] {
			r.close()
			continue
		}
		removals = append(removals, r)
		if slices.ContainsFunc(r.definedBy, func(f *stream) bool { return f.source != r.file }) { // servers of 0.6.0 reject TakeFrom
			b.takeFrom = append(b.takeFrom, r.Source)
		}
		if r.Uncertain && len(r.definedBy) > 0 {
			b.uncertain[r.Source] = r
		}
	}
	return removals, nil
}

// scan returns the stored sources that may concern the batch, sorted by name.
func (b *Batch) scan(ctx context.Context, s client.JobReader, progressed func()) (stored Removals, _ error) {
	if len(b.files) == 1 && !b.Prunable() {
		return nil, nil
	}
	hasDirectory := b.firstFile(func(f *stream) bool { return f.directory != nil }) != nil
	bySource := map[string]*Removal{} // nil for a source that is of no concern
	for job, err := range s.Jobs(ctx, core.JobQuery{SkipTasks: true}) {
		if err != nil {
			return stored, err
		}
		progressed()
		cmdutil.LimitGarbage()
		if job.Source == nil {
			continue
		}
		source := jobsource.Join(job.Source.Name, job.Source.Origin)
		r, seen := bySource[source]
		if !seen {
			r = &Removal{Source: source, file: job.Source.Name, origin: jobsource.ParseOrigin(job.Source.Origin)}
			if b.mayOwn(r) || hasDirectory && r.origin.DirectoryID != "" {
				stored = append(stored, r)
			} else {
				r = nil
			}
			bySource[source] = r
		}
		if r == nil {
			continue
		}
		if err := r.add(&job, b.fileOf(job.ID)); err != nil {
			return stored, err
		}
	}
	slices.SortFunc(stored, func(a, b *Removal) int { return cmp.Compare(a.Source, b.Source) })
	return stored, nil
}

// add records a stored job. f is the file that defines the job now, or nil.
func (r *Removal) add(job *core.JobStatus, f *stream) error {
	declared := job.Source.Left.IsZero()
	if f != nil { // a hash collision keeps a job and never deletes one
		if declared && !slices.Contains(r.definedBy, f) {
			r.definedBy = append(r.definedBy, f)
		}
		return nil
	}
	r.hasUndefinedJob = r.hasUndefinedJob || declared
	if job.Paused != nil {
		if err := r.Paused.Add(job.ID); err != nil {
			return err
		}
	}
	return r.IDs.Add(job.ID)
}

// is reports whether a stored source is an earlier import of f.
func (f *stream) is(r *Removal) bool {
	return f.source == r.file && !f.isOtherFile(r.origin.Location)
}

// owns reports whether a stored source is a file of the batch, or was imported with one of its directories.
func (b *Batch) owns(r *Removal) bool {
	return b.firstFile(func(f *stream) bool {
		return f.is(r) || f.directory != nil && f.directory.contains(r) && f.origin.DirectoryID == r.origin.DirectoryID
	}) != nil
}

// mayOwn reports whether a stored source has the name of a file of the batch, or was in one of its directories.
func (b *Batch) mayOwn(r *Removal) bool {
	return b.firstFile(func(f *stream) bool { return f.source == r.file || f.directory != nil && f.directory.contains(r) }) != nil
}

// identifyDirectories sets the directory ID of each file. A directory keeps the ID with which its
// remaining files were stored. If they have several, some came from another directory, whose other files
// must not be pruned. The directory then gets a new ID, as at its first import.
func (b *Batch) identifyDirectories(stored Removals) {
	ids := map[*directory]string{}
	for _, r := range stored {
		for _, f := range r.definedBy {
			switch d, id := f.directory, r.origin.DirectoryID; {
			case id == "" || !f.is(r):
			case d == nil && f.origin.Location == r.origin.Location: // imported alone, but still in its directory
				f.origin.DirectoryID = id
			case d == nil || !d.contains(r):
			case ids[d] == "" || ids[d] == id:
				ids[d] = id
			default:
				ids[d] = newDirectoryID()
			}
		}
	}
	for _, f := range b.files {
		if d := f.directory; d != nil {
			ids[d] = cmp.Or(ids[d], newDirectoryID())
			f.origin.DirectoryID = ids[d]
		}
	}
}

func newDirectoryID() string { return rand.Text()[:10] }

// movedDirectories returns the IDs of the directories elsewhere from which a file has come to a
// directory of the batch. The whole directory may have moved.
func movedDirectories(stored Removals) map[string]bool {
	moved := map[string]bool{}
	for _, r := range stored {
		for _, f := range r.definedBy {
			sameFile := f.source == r.file || !jobsource.IsName(r.file) && filepath.Base(f.source) == filepath.Base(r.file)
			if sameFile && f.directory != nil && !f.directory.contains(r) && r.origin.DirectoryID != "" {
				moved[r.origin.DirectoryID] = true
			}
		}
	}
	return moved
}
