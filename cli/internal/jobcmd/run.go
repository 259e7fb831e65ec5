package jobcmd

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
)

func runCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "run",
		Usage:     "run a job now, even if it is paused",
		ArgsUsage: "ID",
		Description: `Prints the new trigger, which is the job ID and a unique fire time. A manual run is never skipped.
If the job is already running, the new run waits unless the job's overlap policy is allow.

--follow waits for the run and shows its pod, its output, the result of each attempt and the time of
each retry. With --output json it prints only the final outcome. Ctrl-C stops following but does not
cancel the run.

--param sets one of the job's parameters, which "belfry job get" lists. The others get their defaults.

--payload runs the job with a different payload. That run is stored as a task, so it does not
wait for the job's other runs.

Every manual run starts the job's downstream jobs, which get their default values. Unless the output
is JSON, a note on standard error names them.

With --follow, the exit code is 0 if the run succeeded, 4 if it failed, timed out, was cancelled or
was lost, and 5 if it had not ended when --for elapsed. Exit codes 1, 2 and 3 have their usual
meanings. If the command exits with 1, 2 or 3, a run was started only if the command printed a trigger,
or possibly if the error says that the write may or may not have been applied.

  belfry job run backup --follow
  belfry job run backup --follow --for 10m
  belfry job run invoices/resend --param customer=C-1042 --param since=2026-01-01 --follow
  belfry job run backup --payload '{"argv":["/usr/local/bin/backup","--full"]}' --follow
  belfry job run backup`,
		Flags: cmdutil.ChangeFlags(
			&cli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "wait for the run to end, and show its progress and output"},
			&cli.DurationFlag{Name: "for", Usage: "maximum `DURATION` to wait for the run to end; requires --follow"},
			&cli.StringSliceFlag{Name: "param", KeepSpace: true, Usage: "set a parameter of the job for this run, in the form `NAME=VALUE`; may be repeated"},
			&cli.StringFlag{Name: "payload", Usage: "`JSON` payload to use for this run instead of the job's stored payload; use @FILE to read a file, or \"-\" for standard input"},
		),
		Action: env.Action(runNow),
	}
}

func runNow(env *cmdutil.Env, c *cli.Context) error {
	follow, length := c.Bool("follow"), c.Duration("for")
	if c.IsSet("for") && (!follow || length <= 0) {
		return cmdutil.Usagef("--for requires --follow and a positive duration; for example, use \"--follow --for 30s\"")
	}
	start, err := parseRun(env, c)
	if err != nil {
		return err
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		trigger, err := start(ctx, s)
		if err != nil {
			return cmdutil.WithNotFoundHint(cmdutil.WithFlagNames(c, err))
		}
		forPeople := c.String(cmdutil.FlagOutput) == output.FormatTable
		if forPeople || !follow {
			err = env.Print(c, trigger, func(w io.Writer) { fmt.Fprintln(w, "triggered", output.Cell(trigger.String())) })
		}
		if forPeople {
			noteDownstream(ctx, env.Stderr, s, c.Args().First())
		}
		if follow {
			return followRun(env, c, s, trigger)
		}
		env.Hint("check the outcome with belfry runs %s, or use --follow to wait for it", output.ShellWord(trigger.Job))
		return err
	})
}

// parseRun returns the function that starts the requested kind of run.
func parseRun(env *cmdutil.Env, c *cli.Context) (func(context.Context, client.Client) (core.Trigger, error), error) {
	id := c.Args().First()
	switch {
	case c.IsSet("param") && c.IsSet("payload"):
		return nil, cmdutil.Usagef("a run with another payload cannot set parameters; remove --param or --payload")
	case c.IsSet("param"):
		values, err := parseValues(c)
		return func(ctx context.Context, s client.Client) (core.Trigger, error) {
			return s.RunWithParams(ctx, id, values)
		}, err
	case c.IsSet("payload"):
		payload, err := env.ReadPayload(c.String("payload"))
		return func(ctx context.Context, s client.Client) (core.Trigger, error) {
			return runWithPayload(ctx, s, id, payload)
		}, err
	}
	return func(ctx context.Context, s client.Client) (core.Trigger, error) { return s.RunNow(ctx, id) }, nil
}

func runWithPayload(ctx context.Context, s client.Client, id string, payload core.Payload) (core.Trigger, error) {
	status, err := s.Job(ctx, id)
	if err != nil {
		return core.Trigger{}, err
	}
	status.Payload = payload
	if err := handlers.Check(&status.Job); err != nil {
		return core.Trigger{}, err
	}
	return s.RunWith(ctx, id, payload)
}
