package jobcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/jobfile"
)

func exportCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "export",
		Usage: "write job definitions to a job file that \"belfry job import\" can read",
		Description: `Writes YAML to standard output, or JSON with --output json. The file includes pauses, skips and
calendars. It also records the progress of one-off jobs and of jobs with max_runs, so finished jobs
stay finished after an import. History and unfinished runs are not exported. If a job has waiting
runs, a warning on standard error names the job.

Tasks are not exported. To move them, use belfry backup or belfry migrate.

  belfry job export > jobs.yaml
  belfry job export --label team=sales --output json`,
		Flags:  cmdutil.WithGlobalFlags(selectFlags()...),
		Action: env.Action(runExport),
	}
}

func runExport(env *cmdutil.Env, c *cli.Context) error {
	query, err := jobQuery(c)
	if err != nil {
		return err
	}
	format := jobfile.YAML
	if c.String(cmdutil.FlagOutput) == output.FormatJSON {
		format = jobfile.JSON
	}
	progress := env.NewProgress("exported", 0)
	defer progress.Clear()
	x := &exporter{file: jobfile.NewWriter(progress.Clearing(env.Stdout), format), warnings: progress.Clearing(env.Stderr), progress: progress}
	if err := env.WithClient(c, func(ctx context.Context, s client.Client) error { return x.export(ctx, s, query) }); err != nil {
		x.file.Abort()
		return err
	}
	return nil
}

// An exporter writes jobs to a job file.
type exporter struct {
	file     *jobfile.Writer
	warnings io.Writer
	progress *cmdutil.Progress
}

// export writes the jobs that match query, and completes the file.
func (x *exporter) export(ctx context.Context, s client.Client, query core.JobQuery) error {
	query.SkipTasks = true
	usedCalendars := map[string]bool{}
	for job, err := range s.Jobs(ctx, query) {
		if err != nil {
			return err
		}
		if hasUnexportedWork(&job) {
			fmt.Fprintf(x.warnings, "warning: %s has queued runs, retries, backfills or downstream runs that the export omits; "+
				"let them finish before you switch to the imported job\n", output.Cell(job.ID))
		}
		job.Progress.Due = time.Time{} // a later import would run an overdue one-off job again
		if err := x.file.Add(&job); err != nil {
			return err
		}
		for _, name := range job.DaysOff {
			usedCalendars[name] = true
		}
		x.progress.Add(1)
		cmdutil.LimitGarbage()
	}
	calendars, err := s.Calendars(ctx)
	if err != nil {
		return err
	}
	if query.Prefix != "" || query.Queue != "" || len(query.Labels) > 0 {
		calendars = slices.DeleteFunc(calendars, func(cal core.Calendar) bool { return !usedCalendars[cal.Name] })
	}
	return x.file.Close(calendars)
}

// hasUnexportedWork reports whether a job has accepted work that an import would never start.
func hasUnexportedWork(j *core.JobStatus) bool {
	return waitingRuns(j) > 0 || !j.Progress.Due.IsZero() || len(j.Fills) > 0 || j.Downstream != nil
}
