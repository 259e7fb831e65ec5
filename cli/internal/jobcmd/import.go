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
	"github.com/belfry-io/belfry/internal/joblinks"
	"github.com/belfry-io/belfry/jobfile"
)

func importCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "import",
		Usage:     "create or update jobs from job files",
		ArgsUsage: "FILE...",
		Description: `Each FILE is a job file in YAML or JSON, or a directory of them. Use - for standard input. Jobs that
already match their file are not modified, so importing the same files again changes nothing.

All jobs are checked before the first one is stored. The command fails and stores nothing if a job is
invalid, if a built-in handler would refuse its payload, or if it would replace a job that did not
come from its file.

One-off jobs whose time is more than a minute in the past are stored as finished. Calendars in the
files are created if they do not exist, and must match the stored ones otherwise.

A warning on standard error names each required or downstream job that does not exist, and each
required job that lacks an on_success link to the job that requires it.

A dry run needs only a viewer's token. To validate files without a backend, use belfry job check.

The output lists the stored jobs that have been removed from these files, or whose file has been
deleted from the directory. --prune deletes those jobs, except any that may be someone else's.

  belfry job import jobs.yaml --dry-run
  belfry job import billing.yaml reports.yaml
  belfry job import jobs/ --prune
  belfry job export --prefix billing/ | belfry job import - --backend redis://other:6379/0`,
		Flags: cmdutil.ChangeFlags(
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would be created, changed and deleted, without changing anything"},
			&cli.BoolFlag{Name: "prune", Usage: "delete previously imported jobs that have been removed from these files or directories"},
			&cli.BoolFlag{Name: "yes", Usage: "do not ask for confirmation before --prune deletes jobs"},
		),
		Action: env.Action(runImport),
	}
}

// A jobImport holds the state of one "belfry job import".
type jobImport struct {
	env             *cmdutil.Env
	batch           *jobsync.Batch
	dry, prune, yes bool

	report *importReport
	found  joblinks.Findings
}

func runImport(env *cmdutil.Env, c *cli.Context) error {
	if c.NArg() == 0 {
		return missingFiles()
	}
	batch, err := jobsync.Open(c.Context, env, c.Args().Slice())
	if err != nil {
		return err
	}
	defer batch.Close()
	if c.Bool("prune") && !batch.Prunable() {
		return cmdutil.Usagef("--prune needs a name for the input, to find the jobs that were imported from it earlier; add a top-level \"name\" field to the input")
	}
	input := "the input"
	if c.NArg() == 1 {
		input = cmdutil.DisplayName(c.Args().First())
	}
	im := &jobImport{env: env, batch: batch, dry: c.Bool("dry-run"), prune: c.Bool("prune"), yes: c.Bool("yes")}
	im.report = newImportReport(env.Stdout, c.String(cmdutil.FlagOutput), input)
	err = im.report.end(env.WithClient(c, im.run))
	printWarnings(env.Stderr, im.found.Warnings())
	return err
}

func missingFiles() error {
	return cmdutil.Usagef("FILE is missing; give one or more job files or directories, or - for standard input")
}

func (im *jobImport) run(ctx context.Context, s client.Client) error {
	calendars, err := im.batch.NewCalendars(ctx, s)
	if err != nil {
		return err
	}
	progress := im.env.NewProgress("scanned", 0)
	removals, err := im.batch.Scan(ctx, s, func() { progress.Add(1) })
	progress.Clear()
	if err != nil {
		return err
	}
	defer removals.Close()

	if err := im.preview(ctx, s); err != nil {
		return err
	}
	pruned := im.pruned(removals)
	if err := im.confirmPrune(ctx, pruned); err != nil {
		return err
	}
	if !im.dry {
		if err := im.store(ctx, s); err != nil {
			return err
		}
	}
	for _, ch := range calendars {
		if err := im.report.add(ch, nil); err != nil {
			return err
		}
	}
	for _, removal := range removals {
		if err := im.remove(ctx, s, removal); err != nil {
			return err
		}
	}
	im.found, err = im.batch.CheckJoins(ctx, pruned)
	return err
}

// preview returns an error if any job would be rejected. In a dry run, it also reports the changes.
func (im *jobImport) preview(ctx context.Context, s client.Client) error {
	progress := im.env.NewProgress("previewed", im.batch.Len)
	defer progress.Clear()
	im.report.list.BeforeWrite = progress.Clear
	err := im.batch.Preview(ctx, s, func(ch jobfile.Change, rejection error) error {
		progress.Add(1)
		if rejection == nil && !im.dry {
			return nil
		}
		return im.report.add(ch, rejection)
	})
	if err != nil {
		return err
	}
	return im.report.rejected.Err(jobsync.NothingImported)
}

// store writes the jobs. After the preview, only a concurrent change can cause a rejection.
func (im *jobImport) store(ctx context.Context, s client.Client) error {
	progress := im.env.NewProgress("imported", im.batch.Len)
	defer progress.Clear()
	report := im.report
	report.list.BeforeWrite = progress.Clear
	err := im.batch.Put(ctx, s, func(ch jobfile.Change, rejection error) error {
		progress.Add(1)
		return report.add(ch, rejection)
	})
	if err != nil {
		return fmt.Errorf("the import stopped after %d of %d jobs: %w; import the files again to process the remaining jobs",
			report.changes+report.rejected.Count, im.batch.Len, err)
	}
	return report.rejected.Err("the import is incomplete and has pruned nothing")
}

// printWarnings prints the first warnings and the number of the others.
func printWarnings(w io.Writer, warnings []string) {
	shown := warnings[:min(len(warnings), output.MaxRows)]
	output.Warnings(w, shown...)
	if n := len(warnings) - len(shown); n > 0 {
		fmt.Fprintf(w, "warning: %s not shown\n", output.Plural(n, "more warning"))
	}
}
