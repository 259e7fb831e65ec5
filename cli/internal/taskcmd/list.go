package taskcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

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
		Name:      "list",
		Usage:     "list waiting, running and finished tasks",
		ArgsUsage: "[PREFIX]",
		Description: `Tasks are sorted by ID. Among the generated IDs of one handler, the newest comes first. The list
includes the runs that "belfry job run --payload" started, unless you use --handler.

PREFIX matches the start of a task's ID, with or without HANDLER~.

--state accepts each state that the list shows. Except for paused and finished, it is fast even with
many other tasks. --failed is short for --state failed, and shows the errors.

  belfry task list
  belfry task list welcome-42
  belfry task list --handler email --limit 200
  belfry task list --state retrying --queue mail
  belfry task list --id-prefix tenant-7/
  belfry task list --failed --output json`,
		Flags: slices.Concat(filterFlags(allStates), []cli.Flag{
			&cli.BoolFlag{Name: "failed", Usage: "show only tasks whose last attempt failed, timed out or was lost"},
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
	switch {
	case c.NArg() > 1:
		return cmdutil.Usagef("unexpected argument %q; give one PREFIX, or none to list all tasks", c.Args().Get(1))
	case c.NArg() == 1 && c.Args().First() == "":
		return cmdutil.Usagef("PREFIX is empty; give the start of an ID, or omit the argument")
	}
	filter, err := filterOf(c)
	if err != nil {
		return err
	}
	tasks, more := []core.JobStatus{}, false
	var now time.Time
	err = env.WithClient(c, func(ctx context.Context, s client.Client) error {
		for task, err := range selected(ctx, s, core.TaskQuery{TaskFilter: filter, Prefix: c.Args().First()}) {
			if err != nil {
				return err
			}
			if more = limit > 0 && len(tasks) == limit; more {
				break
			}
			tasks = append(tasks, task)
		}
		now, err = s.Now(ctx)
		return err
	})
	if err != nil {
		return cmdutil.WithFlagNames(c, err)
	}
	if more {
		defer fmt.Fprintf(env.Stderr, "only the first %d tasks are shown; to see more, increase --limit\n", limit)
	}
	return env.Print(c, tasks, func(w io.Writer) {
		output.Row(w, "ID", "STATE", "START", "QUEUE", "REMARK")
		for i := range tasks {
			taskRow(w, &tasks[i], now)
		}
	})
}

func taskRow(w io.Writer, task *core.JobStatus, now time.Time) {
	start, remark := task.Next, ""
	if len(task.Pending) > 0 {
		start, remark = task.Pending[0].Fire, jobtext.LiveRemark(&task.Pending[0])
	} else if o := explain.TaskOutcome(task); o != nil {
		start, remark = o.Fire, jobtext.OutcomeRemark(*o)
	}
	state := task.TaskState(now).String()
	if outcome := explain.TaskDetail(task); len(task.Pending) == 0 && outcome != "" && outcome != state {
		remark = strings.TrimSuffix(outcome+": "+remark, ": ")
	}
	output.Row(w, task.ID, state, explain.UTC(start), cmp.Or(task.Queue, core.DefaultQueue), remark)
}
