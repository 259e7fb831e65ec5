package queuescmd

import (
	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/override"
	"github.com/belfry-io/belfry/core"
)

func setCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "set",
		Usage:     "limit the rate at which a queue's tasks start",
		ArgsUsage: "NAME",
		Description: `The queue's groups take turns within the rate, and their own limits still apply. The command warns if
the new rate allows more than the one that it replaces.

  belfry queues set mail --rate 50/1s --reason "the provider's quota"`,
		Flags: override.SetFlags(),
		Action: func(c *cli.Context) error {
			if !c.IsSet("rate") {
				return cmdutil.Usagef("--rate is missing; add a rate such as --rate 50/1s")
			}
			return override.Set(env, c, &core.Override{Queue: c.Args().First()})
		},
	}
}

func clearCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "clear",
		Usage:     "remove a queue's rate",
		ArgsUsage: "NAME",
		Description: `If a temporary rate (set with --until) has suspended a lasting rate, the lasting rate applies again, and
a second call removes it too. The exit code is 1 if the queue has no rate.

  belfry queues clear mail`,
		Flags: cmdutil.ChangeFlags(),
		Action: func(c *cli.Context) error {
			return override.Clear(env, c, core.OverrideFilter{Queue: c.Args().First()})
		},
	}
}
