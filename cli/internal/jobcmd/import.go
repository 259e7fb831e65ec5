package jobcmd

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobsync"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/prunetext"
	"github.com/belfry-io/belfry/internal/joblinks"
	"github.com/belfry-io/belfry/jobfile"
)

func importCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "import",
		Usage:     "create or update jobs from a job file",
		ArgsUsage: "FILE",
		Description: `FILE is a job file in YAML or JSON. Use - for standard input. The whole file is validated before any
job is stored. Jobs that already match the file are not modified, so importing the same file again
changes nothing.

One-off jobs whose time is more than a minute in the past are stored as finished. Calendars in the
file are created if they do not exist.

An invalid payload for a built-in handler, such as one with a misspelt field, only causes a warning,
except that a job with parameters is rejected. With --strict, the command fails with exit code 2 and
stores nothing. Use that flag in CI.

A warning on standard error names each required or downstream job that does not exist, and each
required job that lacks an on_success link to the job that requires it.

A dry run needs only a viewer's token. To validate a file without a backend, use belfry job check.

Stored jobs that are not in the file are kept. The output lists stored jobs that were imported from
this file and are no longer listed in the file. --prune deletes those jobs and no others.

  belfry job import jobs.yaml --strict --dry-run
  belfry job import jobs.yaml
  belfry job import jobs.yaml --prune
  belfry job export --prefix billing/ | belfry job import - --backend redis://other:6379/0`,
		Flags: cmdutil.JoinFlags([]cli.Flag{
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would be created, changed and deleted, without changing anything"},
			&cli.BoolFlag{Name: "prune", Usage: "delete previously imported jobs that have been removed from this file"},
			&cli.BoolFlag{Name: "strict", Usage: "reject the whole file if a job has an invalid payload for a built-in handler"},
			&cli.BoolFlag{Name: "yes", Usage: "do not ask for confirmation before --prune deletes jobs"},
		}, changeFlags()),
		Action: env.Action(runImport),
	}
}

func runImport(env *cmdutil.Env, c *cli.Context) error {
	file, err := jobsync.Open(c.Context, env, c.Args().First())
	if err != nil {
		return err
	}
	defer file.Close()
	if c.Bool("prune") && file.Source == "" {
		return cmdutil.Usagef("--prune needs a name for the input, to find the jobs that were imported from it earlier; add a top-level \"name\" field to the input")
	}
	if c.Bool("strict") {
		err = file.CheckPayloads(c.Context)
		if err != nil {
			return err
		}
	}
	report := newImportReport(env.Stdout, c.String(cmdutil.FlagOutput), cmdutil.DisplayName(c.Args().First()))
	var found joblinks.Findings
	err = report.end(env.WithClient(c, func(ctx context.Context, s client.Client) error {
		var removed cmdutil.IDList
		defer removed.Close()
		if err := findRemoved(ctx, env, c, s, file, &removed); err != nil {
			return err
		}
		calendars, err := file.CalendarChanges(ctx, s)
		if err != nil {
			return err
		}
		progress := env.NewProgress("imported", file.Len)
		if c.Bool("dry-run") {
			progress = env.NewProgress("previewed", file.Len)
		}
		defer progress.Clear()
		report.list.BeforeWrite = progress.Clear
		err = file.Put(ctx, s, c.Bool("dry-run"), func(ch jobfile.Change, err error) error {
			progress.Add(1)
			return report.add(ch, err)
		})
		if err != nil {
			return fmt.Errorf("the import stopped after %d of %d jobs: %w; import the file again to process the remaining jobs", report.changes+report.rejected, file.Len, err)
		}
		for _, ch := range calendars {
			if err := report.add(ch, nil); err != nil {
				return err
			}
		}
		if err := handleRemoved(ctx, c, s, file.Source, &removed, report); err != nil {
			return err
		}
		pruned := &cmdutil.IDList{}
		if c.Bool("prune") {
			pruned = &removed
		}
		found, err = file.CheckJoins(ctx, pruned)
		return err
	}))
	printWarnings(env.Stderr, found.Warnings())
	return err
}

// printWarnings prints the first warnings and the number of the others.
func printWarnings(w io.Writer, warnings []string) {
	shown := warnings[:min(len(warnings), output.MaxRows)]
	for _, warning := range shown {
		fmt.Fprintln(w, "warning:", output.Cell(warning))
	}
	if n := len(warnings) - len(shown); n > 0 {
		fmt.Fprintf(w, "warning: %s not shown\n", output.Plural(n, "more warning"))
	}
}

// findRemoved adds the jobs that were removed from the file to removed. With --prune, it warns about
// those that are paused, and asks for confirmation before they are deleted.
func findRemoved(ctx context.Context, env *cmdutil.Env, c *cli.Context, s client.Client, file *jobsync.Stream, removed *cmdutil.IDList) error {
	progress := env.NewProgress("scanned", 0)
	var paused cmdutil.IDList
	defer paused.Close()
	err := file.RemovedJobs(ctx, s, removed, &paused, func() { progress.Add(1) })
	if progress.Clear(); err != nil || removed.Len == 0 || !c.Bool("prune") {
		return err
	}
	if paused.Len > 0 {
		fmt.Fprintf(env.Stderr, "warning: %s: %s\n", &paused, prunetext.LostPauses)
	}
	if c.Bool("dry-run") || c.Bool("yes") {
		return nil
	}
	question := fmt.Sprintf("%s no longer contains %s: %s. Delete %s?", cmdutil.DisplayName(c.Args().First()), output.Plural(removed.Len, "job"), removed, pronoun(removed.Len))
	return env.Confirm(ctx, question, "preview with --dry-run, then add --yes")
}

// handleRemoved reports the jobs that were removed from the file. Unless this is a dry run, it
// deletes them with --prune and marks them as removed otherwise.
func handleRemoved(ctx context.Context, c *cli.Context, s client.Client, source string, removed *cmdutil.IDList, report *importReport) error {
	kind, note := jobfile.OnlyThere, "removed from the file but still scheduled; delete it with --prune or belfry job delete"
	if c.Bool("prune") {
		kind, note = jobfile.Delete, "removed from the file"
	}
	done := 0
	for ids, err := range removed.Pages(core.MaxBatch) {
		switch {
		case err != nil, c.Bool("dry-run"):
		case c.Bool("prune"):
			var n int
			if n, err = s.Prune(ctx, source, ids); err != nil {
				return fmt.Errorf("%w; the file's jobs are stored, and at least %d removed jobs were deleted; run the command again to finish", err, done+n)
			}
			done += n
		default:
			err = s.MarkLeft(ctx, source, ids)
		}
		for i := 0; i < len(ids) && err == nil; i++ {
			err = report.add(jobfile.Change{ID: ids[i], Kind: kind, Note: note}, nil)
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
