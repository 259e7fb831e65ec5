package maintenancecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
)

// New returns the "maintenance" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "maintenance",
		Usage: "hold new starts, or cordon a pod",
		Description: `A hold stops new starts in the fleet or in one queue, except for monitoring jobs unless it is strict.
A cordon stops one pod from starting runs, and the other pods take over its share. Neither changes a
job's own pause.`,
		Subcommands: []*cli.Command{holdCommand(env), resumeCommand(env), statusCommand(env), cordonCommand(env), uncordonCommand(env)},
	}
}

const drainHelp = `--drain waits until the runs in progress have ended. The exit code is 1 if a pod stops responding,
or if runs are still in progress when --for has elapsed.`

func drainFlags(reason string) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "reason", Usage: reason},
		&cli.BoolFlag{Name: "drain", Usage: "wait until the runs in progress have ended"},
		&cli.DurationFlag{Name: "for", Usage: "with --drain, the maximum `DURATION` to wait"},
	}
}

func holdCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "hold",
		Usage: "stop new starts in the fleet or in a queue",
		Description: `Runs in progress continue. Retries, manual runs, downstream runs and tasks wait. When the hold ends,
each job's misfire policy applies to the fire times that have passed. The command returns when all
pods have confirmed the hold.

Notifications and the job belfry:heartbeat continue, unless you add --strict. Without that flag,
--drain does not wait for them.

` + drainHelp + `

  belfry maintenance hold --reason "database upgrade" --until +2h
  belfry maintenance hold --queue billing --reason "schema change" --drain`,
		Flags: cmdutil.ChangeFlags(append(drainFlags("`TEXT` to show in the dashboard's banner; required"),
			&cli.StringSliceFlag{Name: "queue", Usage: "hold only the queue `NAME`; repeatable"},
			&cli.StringFlag{Name: "until", Usage: "end the hold at `TIME`, which is an RFC 3339 timestamp or an offset from now such as +2h"},
			&cli.BoolFlag{Name: "strict", Usage: "also stop notifications and the job belfry:heartbeat"},
		)...),
		Action: func(c *cli.Context) (err error) {
			h := admintype.Hold{Reason: c.String("reason"), Strict: c.Bool("strict")}
			if h.Until, err = cmdutil.TimeFlag(c, "until"); err != nil {
				return err
			}
			if h.Reason == "" {
				return cmdutil.Usagef("--reason is missing; add a text such as --reason \"database upgrade\"")
			}
			return change(env, c, &target{Queues: queuesOf(c), strict: h.Strict}, func(ctx context.Context, s client.Client) error {
				return holdQueues(ctx, env, c, s, h)
			})
		},
	}
}

// holdQueues starts the hold h on each of the command's queues.
func holdQueues(ctx context.Context, env *cmdutil.Env, c *cli.Context, s client.Client, h admintype.Hold) error {
	before, err := s.Maintenance(ctx)
	if err != nil {
		return err
	}
	return forEachQueue(c, func(queue string) error {
		h.Queue = queue
		if err := s.Hold(ctx, h); err != nil {
			return err
		}
		if warning := explain.StrictnessWarning(before.Holds, &h); warning != "" {
			fmt.Fprintln(env.Stderr, "warning:", warning)
		}
		return nil
	})
}

// queuesOf returns the queues that --queue names. Without that flag, it returns the empty name, which
// stands for the whole fleet.
func queuesOf(c *cli.Context) []string {
	if !c.IsSet("queue") {
		return []string{""}
	}
	return slices.Compact(slices.Sorted(slices.Values(c.StringSlice("queue"))))
}

// forEachQueue calls f for each of the command's queues, even if it fails for some of them.
func forEachQueue(c *cli.Context, f func(queue string) error) error {
	var errs []error
	for _, queue := range queuesOf(c) {
		errs = append(errs, f(queue))
	}
	return errors.Join(errs...)
}

func resumeCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:        "resume",
		Usage:       "end the hold on the fleet or on a queue",
		Description: "  belfry maintenance resume\n  belfry maintenance resume --queue billing",
		Flags:       cmdutil.ChangeFlags(&cli.StringSliceFlag{Name: "queue", Usage: "end the hold on the queue `NAME`; repeatable"}),
		Action: func(c *cli.Context) error {
			return undo(env, c, "the hold has ended", func(ctx context.Context, s client.Client) error {
				return forEachQueue(c, func(queue string) error { return s.EndHold(ctx, queue) })
			})
		},
	}
}

func statusCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:        "status",
		Usage:       "list the holds, the cordons, and the overrides of groups and queues",
		Description: "  belfry maintenance status",
		Flags:       cmdutil.GlobalFlags(),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			return printStatus(ctx, env, c, s)
		}),
	}
}

func cordonCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "cordon",
		Usage:     "stop a pod from starting runs",
		ArgsUsage: "POD",
		Description: `The other pods take over the pod's share. The cordon applies to the pod's name, so it outlasts a
restart.

` + drainHelp + `

  belfry maintenance cordon worker-2 --reason "kernel update" --drain`,
		Flags: cmdutil.ChangeFlags(drainFlags("`TEXT` to show as the reason")...),
		Action: func(c *cli.Context) error {
			pod := c.Args().First()
			return change(env, c, &target{Pods: []string{pod}}, func(ctx context.Context, s client.Client) error { return s.Cordon(ctx, pod, c.String("reason")) })
		},
	}
}

func uncordonCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:        "uncordon",
		Usage:       "let a cordoned pod start runs again",
		ArgsUsage:   "POD",
		Description: "  belfry maintenance uncordon worker-2",
		Flags:       cmdutil.ChangeFlags(),
		Action: func(c *cli.Context) error {
			return undo(env, c, "the pod starts runs again", func(ctx context.Context, s client.Client) error { return s.Uncordon(ctx, c.Args().First()) })
		},
	}
}
