package taskcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

func enqueueCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "enqueue",
		Usage:     "store a task that runs once, now or at a given time",
		ArgsUsage: "[HANDLER] [-- PROGRAM ARGUMENTS...]",
		Description: `Give either the name of a handler, or a program for the exec handler after "--". The command prints
the task's full ID and does not wait for the task to run. By default, the task runs at least once.

With --id, you can safely repeat the command. It changes nothing while a task with the same handler
and ID is stored.

  belfry task enqueue email --payload '{"user":42}'
  belfry task enqueue email --id welcome-42 --at +24h --group mail --group-rate 100/1m
  belfry task enqueue --timeout 10m -- /usr/local/bin/reindex --full`,
		Flags: changeFlags(
			&cli.StringFlag{Name: "id", Usage: "`ID` of the task among the tasks of its handler; by default, belfry generates a unique ID"},
			&cli.StringFlag{Name: "payload", Usage: "`JSON` payload for the handler; use @FILE to read a file, or \"-\" for standard input"},
			&cli.StringFlag{Name: "at", Usage: "earliest start `TIME`, as an RFC 3339 timestamp or an offset from now such as +2h; default now"},
			&cli.StringFlag{Name: "queue", Usage: "`QUEUE` of the task; defaults to the queue named \"default\""},
			&cli.StringSliceFlag{Name: "label", Usage: "add a label in the form `KEY=VALUE`; may be repeated"},
			&cli.DurationFlag{Name: "timeout", Usage: "maximum `DURATION` of one attempt; by default there is no limit"},
			&cli.IntFlag{Name: "retry-max", Usage: "maximum `NUMBER` of retries after a failure or timeout; 0 disables retries; default 20"},
			&cli.DurationFlag{Name: "retry-delay", Usage: "`DURATION` to wait before the first retry; the delay doubles for each further retry; default 10s"},
			&cli.BoolFlag{Name: "at-most-once", Usage: "never retry the task, and do not repeat an attempt that a shutdown or crash interrupted"},
			&cli.DurationFlag{Name: "retention", Usage: "`DURATION` for which the finished task stays in the store; default 24h with --id, and 1h otherwise. A failed task stays for at least a week"},
			&cli.StringFlag{Name: "group", Usage: "`NAME` of a group whose jobs and tasks share cluster-wide limits (see --group-limit and --group-rate)"},
			&cli.IntFlag{Name: "group-limit", Usage: "maximum `NUMBER` of concurrent runs in the group; default 1, or 200 with --group-rate"},
			&cli.StringFlag{Name: "group-rate", Usage: "maximum `RATE` at which attempts start in the group, such as \"100/1m\""},
			&cli.IntFlag{Name: "priority", Usage: "priority `NUMBER` from -100 to 100; among the waiting tasks of a queue, the highest priority starts first"},
			&cli.BoolFlag{Name: "ordered", Usage: "make the later tasks of the group wait until this task has an outcome, even during its retries"},
			&cli.BoolFlag{Name: "discard", Usage: "remove the payload and the outcome when the task succeeds, and keep only a marker for deduplication"},
		),
		Action: env.Action(runEnqueue),
	}
}

func runEnqueue(env *cmdutil.Env, c *cli.Context) error {
	task, err := newTask(env, c)
	if err != nil {
		return err
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		got, err := s.Enqueue(ctx, task)
		if err != nil {
			return cmdutil.WithFlagNames(c, err)
		}
		return env.Print(c, got, func(w io.Writer) {
			if got.Duplicate {
				fmt.Fprintf(w, "unchanged %s: a task with this ID is already stored, with start time %s\n", output.Cell(got.Job), explain.UTC(got.Fire))
				return
			}
			fmt.Fprintf(w, "enqueued %s for %s\n", output.Cell(got.Job), explain.UTC(got.Fire))
		})
	})
}

// newTask builds a task from the command line.
func newTask(env *cmdutil.Env, c *cli.Context) (core.Task, error) {
	task := core.Task{
		ID: c.String("id"), Queue: c.String("queue"), Timeout: c.Duration("timeout"), Priority: c.Int("priority"),
		Retry: core.Retry{Max: c.Int("retry-max"), Delay: c.Duration("retry-delay")}, AtMostOnce: c.Bool("at-most-once"),
		Retention: c.Duration("retention"), Group: c.String("group"), GroupLimit: c.Int("group-limit"),
		Ordered: c.Bool("ordered"), Discard: c.Bool("discard"),
	}
	if c.IsSet("id") && task.ID == "" { // an unset shell variable must not silently disable deduplication
		return task, cmdutil.Usagef("--id: the ID is empty; give an ID, or omit the flag")
	}
	if c.IsSet("retry-max") && task.Retry.Max == 0 {
		task.Retry.Max = -1 // in a Task, 0 selects the default
	}
	if err := setWork(env, c, &task); err != nil {
		return task, err
	}
	var badTime, badLabels error
	task.At, badTime = cmdutil.TimeFlag(c, "at")
	task.Labels, badLabels = cmdutil.ParseLabels(c.StringSlice("label"))
	badPayload := handlers.Check(&core.Job{Handler: task.Handler, Payload: task.Payload, Timeout: task.Timeout})
	return task, errors.Join(badTime, badLabels, cmdutil.SetText(c, "group-rate", &task.GroupRate), cmdutil.WithFlagNames(c, badPayload))
}

// setWork sets the task's handler and payload.
func setWork(env *cmdutil.Env, c *cli.Context, task *core.Task) (err error) {
	switch args := c.Args().Slice(); {
	case len(args) == 0:
		return cmdutil.Usagef("HANDLER is missing; name a handler, or give a program after \"--\"")
	case env.ArgsBeforeDash == 0 && c.IsSet("payload"):
		return cmdutil.Usagef("a program after \"--\" cannot be combined with --payload; remove one of them")
	case env.ArgsBeforeDash == 0:
		task.Handler, task.Payload = handlers.NameExec, core.JSON(handlers.ExecPayload{Argv: args})
	case len(args) > 1:
		return cmdutil.Usagef("unexpected argument %q; give either one handler, or only a program after \"--\"", args[1])
	default:
		if task.Handler = args[0]; c.IsSet("payload") {
			task.Payload, err = env.ReadPayload(c.String("payload"))
		}
	}
	return err
}
