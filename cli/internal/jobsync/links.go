package jobsync

import (
	"context"
	"log/slog"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/joblinks"
	"github.com/belfry-io/belfry/jobfile"
)

// noteLinks passes a job that [Stream.Put] has processed to the check for broken links.
func (f *Stream) noteLinks(r *core.PutResult, kind jobfile.ChangeKind) {
	if r.Err != nil || kind == jobfile.Older {
		f.notApplied[r.Job.ID] = true
		return
	}
	f.links.Add(r.Old, r.Job)
	for _, id := range joblinks.Downstream(r.Job) {
		if !f.MayContain(id) {
			f.links.AddDownstream(r.Job.ID, id)
		}
	}
}

// CheckJoins checks the affected links after [Stream.Put]. The jobs in the file count
// as stored and those in pruned as deleted, so a dry run has the same result. If the checker has
// selected any job, CheckJoins reads the file once more.
func (f *Stream) CheckJoins(ctx context.Context, pruned *cmdutil.IDList) (joblinks.Findings, error) {
	involved := f.links.Involved(ctx)
	if err := f.assumeStored(ctx, involved); err != nil {
		return joblinks.Findings{}, err
	}
	for ids, err := range pruned.Pages(core.MaxBatch) {
		if err != nil {
			return joblinks.Findings{}, err
		}
		for _, id := range ids {
			if involved[id] {
				f.links.AssumeDeleted(id)
			}
		}
	}
	return f.links.Check(ctx), nil
}

// assumeStored makes the check for broken links use the file's definitions of the involved jobs,
// and the file's links to them.
func (f *Stream) assumeStored(ctx context.Context, involved map[string]bool) error {
	if len(involved) == 0 {
		return nil
	}
	return f.eachJob(ctx, func(job *core.Job) {
		if f.notApplied[job.ID] {
			return
		}
		f.links.AddParamLinks(job)
		if involved[job.ID] {
			f.links.Assume(job, f.displayName)
		}
	})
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
