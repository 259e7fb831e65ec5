package jobsync

import (
	"context"
	"log/slog"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/joblinks"
	"github.com/belfry-io/belfry/jobfile"
)

// noteLinks passes a job that put has processed to the check for broken links.
func (b *Batch) noteLinks(r *core.PutResult, kind jobfile.ChangeKind) {
	if r.Err != nil || kind == jobfile.Older {
		b.notApplied[r.Job.ID] = true
		return
	}
	b.links.Add(r.Old, r.Job)
	for _, id := range joblinks.Downstream(r.Job) {
		if b.fileOf(id) == nil {
			b.links.AddDownstream(r.Job.ID, id)
		}
	}
}

// CheckJoins checks the affected links after [Batch.Preview] or [Batch.Put]. The jobs in the files
// count as stored and those in pruned as deleted, so a dry run has the same result. If the checker has
// selected any job, CheckJoins reads the files once more.
func (b *Batch) CheckJoins(ctx context.Context, pruned Removals) (joblinks.Findings, error) {
	involved := b.links.Involved(ctx)
	if err := b.assumeStored(ctx, involved); err != nil {
		return joblinks.Findings{}, err
	}
	for _, removal := range pruned {
		for ids, err := range removal.IDs.Pages(core.MaxBatch) {
			if err != nil {
				return joblinks.Findings{}, err
			}
			for _, id := range ids {
				if involved[id] {
					b.links.AssumeDeleted(id)
				}
			}
		}
	}
	return b.links.Check(ctx), nil
}

// assumeStored makes the check for broken links use the files' definitions of the involved jobs,
// and the files' links to them.
func (b *Batch) assumeStored(ctx context.Context, involved map[string]bool) error {
	if len(involved) == 0 {
		return nil
	}
	for _, f := range b.files {
		err := f.eachJob(ctx, func(job *core.Job) {
			if b.notApplied[job.ID] {
				return
			}
			b.links.AddParamLinks(job)
			if involved[job.ID] {
				b.links.Assume(job, f.displayName)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// LogWarnings warns about each join in the file that cannot complete or can pair the wrong runs.
func (f *File) LogWarnings(ctx context.Context, s client.JobReader, log *slog.Logger) {
	links := joblinks.NewChecker(s)
	for i := range f.Jobs {
		links.Add(nil, &f.Jobs[i])
	}
	involved := links.Involved(ctx)
	for i := range f.Jobs {
		if job := &f.Jobs[i]; involved[job.ID] {
			links.Assume(job, "the jobs file")
		}
	}
	found := links.Check(ctx)
	for _, link := range found.BrokenLinks {
		log.Warn("a job in the jobs file will wait forever", slog.String("job", link.Job), slog.String("reason", link.Problem), slog.String("remedy", link.Remedy))
	}
	for _, window := range found.WideWindows {
		log.Warn("a job in the jobs file can pair the wrong runs",
			slog.String("job", window.Job), slog.String("reason", window.Problem), slog.String("remedy", window.Remedy))
	}
}
