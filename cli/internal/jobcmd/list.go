package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// selectFlags returns the flags that filter jobs.
func selectFlags() []cli.Flag {
	return []cli.Flag{
		prefixFlag(),
		&cli.StringFlag{Name: "queue", Usage: "select only jobs in `QUEUE`"},
		labelFlag(),
		&cli.IntFlag{Name: "limit", Usage: "maximum `NUMBER` of jobs; 0 means no limit"},
	}
}

func prefixFlag() cli.Flag {
	return &cli.StringFlag{Name: "prefix", Usage: "select only jobs whose ID starts with `TEXT`"}
}

func labelFlag() cli.Flag {
	return &cli.StringSliceFlag{Name: "label", Usage: "select only jobs with the label `KEY=VALUE`; if repeated, all labels must match"}
}

func jobQuery(c *cli.Context) (core.JobQuery, error) {
	labels, err := cmdutil.ParseLabels(c.StringSlice("label"))
	if err != nil {
		return core.JobQuery{}, err
	}
	if c.Int("limit") < 0 {
		return core.JobQuery{}, cmdutil.Usagef("--limit: %d is negative; use 0 for no limit", c.Int("limit"))
	}
	return core.JobQuery{Prefix: c.String("prefix"), Queue: c.String("queue"), Labels: labels, Limit: c.Int("limit"), SkipTasks: true}, nil
}

func listCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "list",
		Usage: "list jobs, sorted by ID",
		Description: `Tasks are not listed. To see them, use belfry task list.

  belfry job list
  belfry job list --label team=sales --output json
  belfry job list --prefix billing/`,
		Flags:  cmdutil.WithGlobalFlags(selectFlags()...),
		Action: env.Action(runList),
	}
}

func runList(env *cmdutil.Env, c *cli.Context) error {
	query, err := jobQuery(c)
	if err != nil {
		return err
	}
	progress := env.NewProgress("listed", 0)
	defer progress.Clear()
	list := output.NewList(env.Stdout, c.String(cmdutil.FlagOutput), "ID", "SCHEDULE", "HANDLER", "QUEUE", "NEXT", "FIRES", "OK", "OTHER", "PENDING")
	list.BeforeWrite = progress.Clear
	return list.End(env.WithClient(c, func(ctx context.Context, s client.Client) error {
		for job, err := range s.Jobs(ctx, query) {
			if err == nil {
				err = list.Add(&job, func(w io.Writer) { jobRow(w, &job) })
			}
			if err != nil {
				return err
			}
			progress.Add(1)
		}
		progress.Clear()
		warnOfHolds(ctx, env, s)
		return nil
	}))
}

// warnOfHolds prints the maintenance holds, because the listed jobs may not run at their next fire times.
func warnOfHolds(ctx context.Context, env *cmdutil.Env, s client.Client) {
	m, err := s.Maintenance(ctx)
	if err != nil {
		return // the list itself is complete
	}
	for i := range m.Holds {
		fmt.Fprintln(env.Stderr, "warning:", explain.Printable(explain.HoldText(&m.Holds[i])))
	}
}

func jobRow(w io.Writer, j *core.JobStatus) {
	ended := j.Counts.Fires - j.Counts.Pending
	output.Row(w, j.ID, j.Schedule, cmp.Or(j.Handler, j.ID), cmp.Or(j.Queue, core.DefaultQueue), jobtext.NextFire(j),
		j.Counts.Fires, j.Counts.Succeeded, ended-j.Counts.Succeeded, j.Counts.Pending)
}
