package jobcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/jobsync"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/jobfile"
)

// pruned returns the removals whose jobs --prune deletes.
func (im *jobImport) pruned(removals jobsync.Removals) jobsync.Removals {
	return slices.DeleteFunc(slices.Clone(removals), func(r *jobsync.Removal) bool { return !im.prune || r.Uncertain })
}

// confirmPrune warns about the paused jobs that --prune will delete, and asks for confirmation.
func (im *jobImport) confirmPrune(ctx context.Context, removals jobsync.Removals) error {
	var first []string
	total := 0
	for _, r := range removals {
		if r.Paused.Len > 0 {
			fmt.Fprintf(im.env.Stderr, "warning: %s: deleting paused jobs that are no longer declared; "+
				"a rollback to the earlier declaration would recreate them unpaused, so pause them again after such a rollback\n", &r.Paused)
		}
		first = append(first, r.IDs.First...)
		total += r.IDs.Len
	}
	if total == 0 || im.dry || im.yes {
		return nil
	}
	ids := output.FirstOf(first[:min(len(first), output.MaxNamed)], total)
	question := fmt.Sprintf("%s no longer contains %s: %s. Delete %s?", im.report.input, output.Plural(total, "job"), ids, pronoun(total))
	return im.env.Confirm(ctx, question, "preview with --dry-run, then add --yes")
}

// remove reports the jobs that were removed from a file. Unless this is a dry run or their owner is
// uncertain, it deletes them with --prune and marks them as removed otherwise.
func (im *jobImport) remove(ctx context.Context, s client.Client, removal *jobsync.Removal) error {
	kind, note := jobfile.OnlyThere, "removed from the file but still scheduled; delete it with --prune or belfry job delete"
	switch {
	case removal.Uncertain:
		note = "still scheduled, because its file " + removal.File() + " may be someone else's; if it is yours, use belfry job delete"
	case im.prune:
		kind, note = jobfile.Delete, "removed from the file"
	}
	for ids, err := range removal.IDs.Pages(core.MaxBatch) {
		switch {
		case err != nil, im.dry, removal.Uncertain:
		case im.prune:
			if _, err := s.Prune(ctx, removal.Source, ids); err != nil {
				return fmt.Errorf("%w; the jobs are stored, but not all removed jobs were deleted; run the command again to finish", err)
			}
		default:
			err = s.MarkLeft(ctx, removal.Source, ids)
		}
		for i := 0; i < len(ids) && err == nil; i++ {
			err = im.report.add(jobfile.Change{ID: ids[i], Kind: kind, Note: note}, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func pronoun(n int) string {
	if n == 1 {
		return "it"
	}
	return "them"
}
