package taskcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// defaultLimit is the default for --limit.
const defaultLimit = 50

func listCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "list",
		Usage: "list waiting, running and finished tasks",
		Description: `Tasks are sorted by ID. Among the generated IDs of one handler, the newest comes first. The list
includes the runs that "belfry job run --payload" started, unless you use --handler.

--failed lists the tasks that have failed and have no retries left, with their errors. It is fast
even with many other tasks.

  belfry task list
  belfry task list --handler email --limit 200
  belfry task list --failed --output json`,
		Flags: cmdutil.JoinFlags([]cli.Flag{
			&cli.BoolFlag{Name: "failed", Usage: "show only tasks whose last attempt failed, timed out or was lost"},
			&cli.StringFlag{Name: "handler", Usage: "show only tasks that were enqueued for the handler `NAME`"},
			&cli.IntFlag{Name: "limit", Value: defaultLimit, Usage: "maximum `NUMBER` of tasks to show; 0 means no limit"},
		}, cmdutil.GlobalFlags()),
		Action: env.Action(runList),
	}
}

func runList(env *cmdutil.Env, c *cli.Context) error {
	limit := c.Int("limit")
	if limit < 0 {
		return cmdutil.Usagef("--limit: %d is negative; use 0 for no limit", limit)
	}
	tasks, more := []core.JobStatus{}, false
	err := env.WithClient(c, func(ctx context.Context, s client.Client) error {
		for task, err := range selected(ctx, c, s) {
			if more = limit > 0 && len(tasks) == limit; more || err != nil {
				return err
			}
			tasks = append(tasks, task)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if more {
		defer fmt.Fprintf(env.Stderr, "only the first %d tasks are shown; to see more, increase --limit\n", limit)
	}
	return env.Print(c, tasks, func(w io.Writer) {
		output.Row(w, "ID", "STATE", "START", "QUEUE", "REMARK")
		for i := range tasks {
			taskRow(w, &tasks[i])
		}
	})
}

// selected returns the tasks that match --failed and --handler.
func selected(ctx context.Context, c *cli.Context, s client.Client) iter.Seq2[core.JobStatus, error] {
	var prefix string
	if c.IsSet("handler") {
		prefix = core.TaskID(c.String("handler"), "")
	}
	all := s.Jobs(ctx, core.JobQuery{Prefix: prefix})
	if c.Bool("failed") {
		all = s.FailedTasks(ctx)
	}
	return func(yield func(core.JobStatus, error) bool) {
		for job, err := range all {
			if (err != nil || job.IsTask() && strings.HasPrefix(job.ID, prefix)) && !yield(job, err) {
				return
			}
		}
	}
}

func taskRow(w io.Writer, task *core.JobStatus) {
	start, remark := task.Next, ""
	if len(task.Pending) > 0 {
		start, remark = task.Pending[0].Fire, jobtext.LiveRemark(&task.Pending[0])
	} else if o := explain.TaskOutcome(task); o != nil {
		start, remark = o.Fire, jobtext.OutcomeRemark(*o)
	}
	when := "-"
	if !start.IsZero() {
		when = explain.UTC(start)
	}
	output.Row(w, task.ID, explain.TaskState(task), when, cmp.Or(task.Queue, core.DefaultQueue), remark)
}
