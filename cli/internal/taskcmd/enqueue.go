package taskcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/fieldflag"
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
the task's full ID. With --follow, it then continues like belfry task wait. By default, the task
runs at least once. If pods are running but none serves the task's handler or queue, the command
stores the task and prints a warning to standard error.

With --id, you can safely repeat the command. It changes nothing while a task with the same handler
and ID is stored. With --debounce, it replaces that task instead.

--file enqueues many tasks. Each line is a JSON object with the fields of a task, and the command line
sets the fields that a line omits. Nothing is enqueued if a line is invalid. A task that only the
server can reject, such as one outside the token's scope, does not stop the others. JSON output has a
result for each line.

  belfry task enqueue email --payload '{"user":42}'
  belfry task enqueue email --id welcome-42 --at +24h --group mail --group-rate 100/1m
  belfry task enqueue --timeout 10m -- /usr/local/bin/reindex --full
  belfry task enqueue reindex --id user-42 --debounce 30s --max-delay 5m
  belfry task enqueue report --deadline +10m --follow
  belfry task enqueue email --queue bulk --file campaign.jsonl`,
		Flags: slices.Concat(fieldflag.Task().Flags(), cmdutil.ChangeFlags(
			&cli.StringFlag{Name: "file", Usage: "enqueue a task for each JSON line in `FILE`; use \"-\" for standard input"},
			&cli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "wait for the task's outcome and print it"},
			&cli.DurationFlag{Name: "for", Usage: "maximum `DURATION` to wait for the outcome; requires --follow"},
		)),
		Action: env.Action(runEnqueue),
	}
}

func runEnqueue(env *cmdutil.Env, c *cli.Context) error {
	if err := checkEnqueueFlags(c); err != nil {
		return err
	}
	task, err := newTask(env, c)
	if err != nil {
		return err
	}
	if c.IsSet("file") {
		return runBatch(env, c, &task)
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		got, err := s.Enqueue(ctx, task)
		if err != nil {
			return cmdutil.WithFlagNames(c, err)
		}
		if c.Bool("follow") {
			writeEnqueued(env.Stderr, &got) // standard output has only the outcome
		} else if err := env.Print(c, got, func(w io.Writer) { writeEnqueued(w, &got) }); err != nil {
			return err
		}
		unserved := newUnservedWarnings(c, s)
		unserved.add(ctx, &task)
		unserved.print(env.Stderr)
		if !c.Bool("follow") {
			return nil
		}
		return awaitOutcome(ctx, env, c, s, got.Job)
	})
}

// checkEnqueueFlags rejects the flags that do not work together.
func checkEnqueueFlags(c *cli.Context) error {
	switch batch := c.IsSet("file"); {
	case c.IsSet("for") && !c.Bool("follow"):
		return cmdutil.Usagef("--for requires --follow; add --follow, or remove --for")
	case batch && c.String("file") == "":
		return cmdutil.Usagef("--file is empty; give a file name, or \"-\" for standard input")
	case batch && c.IsSet("id"):
		return cmdutil.Usagef("--id cannot be combined with --file; put an \"id\" on each line")
	case batch && c.Bool("follow"):
		return cmdutil.Usagef("--follow cannot be combined with --file; watch the tasks with belfry queues")
	case c.String("file") == "-" && c.String("payload") == "-":
		return cmdutil.Usagef("--file and --payload cannot both read standard input; put one of them in a file")
	}
	return checkFor(c)
}

func writeEnqueued(w io.Writer, got *core.Enqueued) {
	id, start := output.Cell(got.Job), explain.UTC(got.Fire)
	switch {
	case got.Duplicate:
		fmt.Fprintf(w, "unchanged %s: a task with this ID is already stored, with start time %s\n", id, start)
	case got.Replaced:
		fmt.Fprintf(w, "replaced %s for %s\n", id, start)
	default:
		fmt.Fprintf(w, "enqueued %s for %s\n", id, start)
	}
}

// newTask builds a task from the command line.
func newTask(env *cmdutil.Env, c *cli.Context) (core.Task, error) {
	var task core.Task
	badFlags := fieldflag.Task().Without("payload", "labels").Apply(c, &task, func(flag string) (time.Time, error) {
		return cmdutil.TimeFlag(c, flag)
	})
	if c.IsSet("id") && task.ID == "" { // an unset shell variable must not silently disable deduplication
		return task, cmdutil.Usagef("--id: the ID is empty; give an ID, or omit the flag")
	}
	if err := applyZeros(c, &task); err != nil {
		return task, err
	}
	if err := setWork(env, c, &task); err != nil {
		return task, err
	}
	var badLabels, badPayload error
	task.Labels, badLabels = cmdutil.ParseLabels(c.StringSlice("label"))
	if !c.IsSet("file") { // the lines of a file may bring their own payloads
		badPayload = checkPayload(&task)
	}
	return task, errors.Join(badFlags, badLabels, cmdutil.WithFlagNames(c, badPayload))
}

// applyZeros gives a flag of 0 the meaning that it has in JSON. In a Task, it would select the default.
func applyZeros(c *cli.Context, task *core.Task) error {
	if c.IsSet("retry-max") && task.Retry.Max == 0 {
		task.Retry.Max = core.NoTaskRetries
	}
	if c.IsSet("max-delay") && task.MaxDelay == 0 {
		return cmdutil.Usagef("--max-delay: the value is zero; use a positive duration, or omit the flag for the default")
	}
	return fieldflag.Task().ApplyZeros(c, task)
}

// setWork sets the task's handler and payload.
func setWork(env *cmdutil.Env, c *cli.Context, task *core.Task) (err error) {
	switch args := c.Args().Slice(); {
	case len(args) == 0 && !c.IsSet("file"):
		return cmdutil.Usagef("HANDLER is missing; name a handler, or give a program after \"--\"")
	case len(args) > 0 && env.ArgsBeforeDash == 0 && c.IsSet("payload"):
		return cmdutil.Usagef("a program after \"--\" cannot be combined with --payload; remove one of them")
	case len(args) > 0 && env.ArgsBeforeDash == 0:
		task.Handler, task.Payload = handlers.NameExec, core.JSON(handlers.ExecPayload{Argv: args})
	case len(args) > 1:
		return cmdutil.Usagef("unexpected argument %q; give either one handler, or only a program after \"--\"", args[1])
	default:
		task.Handler = c.Args().First()
		if c.IsSet("payload") {
			task.Payload, err = env.ReadPayload(c.String("payload"))
		}
	}
	return err
}
