package jobsync

import (
	"context"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// A Removal holds the stored jobs of one source that no file of the batch defines.
type Removal struct {
	Source      string // as stored
	IDs, Paused cmdutil.IDList

	moved bool // another file of the batch defines one of the source's jobs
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
	candidates := map[string]*Removal{}
	if err := b.scan(ctx, s, candidates, progressed); err != nil {
		Removals(slices.Collect(maps.Values(candidates))).Close()
		return nil, err
	}
	sources := slices.Sorted(maps.Keys(candidates))
	b.tagDirectories(sources)

	var removals Removals
	for _, source := range sources {
		r := candidates[source]
		if !b.owns(source) {
			r.close()
			continue
		}
		if r.moved {
			b.takeFrom = append(b.takeFrom, source)
		}
		removals = append(removals, r)
	}
	return removals, nil
}

// scan adds an entry to candidates for each stored source that may belong to the batch.
func (b *Batch) scan(ctx context.Context, s client.JobReader, candidates map[string]*Removal, progressed func()) error {
	if len(b.files) == 1 && !b.Prunable() {
		return nil
	}
	for job, err := range s.Jobs(ctx, core.JobQuery{SkipTasks: true}) {
		if err != nil {
			return err
		}
		progressed()
		cmdutil.LimitGarbage()
		if job.Source == nil {
			continue
		}
		source := job.Source.Name
		if candidates[source] == nil {
			if !b.mayOwn(source) {
				continue
			}
			candidates[source] = &Removal{Source: source}
		}
		if err := candidates[source].add(&job, b.fileOf(job.ID)); err != nil {
			return err
		}
	}
	return nil
}

// add records a stored job. f is the file that defines the job now, or nil.
func (r *Removal) add(job *core.JobStatus, f *stream) error {
	if f != nil { // a hash collision keeps a job and never deletes one
		r.moved = r.moved || !jobsource.Same(r.Source, f.source)
		return nil
	}
	if job.Paused != nil {
		if err := r.Paused.Add(job.ID); err != nil {
			return err
		}
	}
	return r.IDs.Add(job.ID)
}

// mayOwn is like owns, but it does not need the tags of the directories.
func (b *Batch) mayOwn(source string) bool {
	file, tag := jobsource.Split(source)
	return b.firstFile(func(f *stream) bool { return f.source == file || f.directory != "" && f.place == tag.Place }) != nil
}

// owns reports whether a stored source is a file of the batch, or was in one of its directories.
func (b *Batch) owns(source string) bool {
	file, tag := jobsource.Split(source)
	return b.firstFile(func(f *stream) bool { return f.source == file || f.directory != "" && f.tag == tag }) != nil
}

// tagDirectories sets the tag of each file that is in a directory.
func (b *Batch) tagDirectories(stored []string) {
	members := map[string][]*stream{}
	for _, f := range b.files {
		if f.directory != "" {
			members[f.directory] = append(members[f.directory], f)
		}
	}
	for _, files := range members {
		sources := make([]string, len(files))
		for i, f := range files {
			sources[i] = f.source
		}
		tag := identify(files[0].place, sources, stored)
		for _, f := range files {
			f.tag = tag
		}
	}
}

// identify recognizes a directory by its place and by the tag with which its files were stored. If the
// files have several tags, some came from another directory, whose other files must not be pruned. The
// directory then gets a new tag, as at its first import.
func identify(place string, files, stored []string) jobsource.Directory {
	var tags []jobsource.Directory
	for _, source := range stored {
		if file, tag := jobsource.Split(source); tag.Place == place && slices.Contains(files, file) && !slices.Contains(tags, tag) {
			tags = append(tags, tag)
		}
	}
	if len(tags) == 1 {
		return tags[0]
	}
	return jobsource.NewDirectory(place, files)
}
