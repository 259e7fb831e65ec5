package groupscmd

import (
	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/override"
	"github.com/belfry-io/belfry/core"
)

func setCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "set",
		Usage:     "override a group's limit or rate, or hold the group",
		ArgsUsage: "NAME",
		Description: `The settings replace those of the group's tasks and jobs. Running attempts continue, and the settings
that you omit stay as they are. The command warns if a new limit or rate allows more than the one that
it replaces.

  belfry groups set acme --limit 2 --rate 100/1m --reason "campaign"
  belfry groups set acme --hold --until +30m`,
		Flags: override.SetFlags(
			&cli.IntFlag{Name: "limit", Usage: "maximum `NUMBER` of concurrent runs; ordered tasks still run one at a time"},
			&cli.BoolFlag{Name: "hold", Usage: "start no attempts, including retries"},
		),
		Action: env.Action(runSet),
	}
}

func runSet(env *cmdutil.Env, c *cli.Context) error {
	o := &core.Override{Group: c.Args().First(), Limit: c.Int("limit"), Hold: c.Bool("hold")}
	switch {
	case c.IsSet("limit") && o.Limit == 0:
		return cmdutil.Usagef("--limit must be at least 1; use --hold to stop the group, or belfry groups clear to remove a limit")
	case c.IsSet("hold") && !o.Hold:
		return cmdutil.Usagef("--hold=false does not end a hold; use belfry groups clear NAME --hold")
	case o.Limit == 0 && !o.Hold && !c.IsSet("rate"):
		return cmdutil.Usagef("there is nothing to set; add --limit, --rate or --hold")
	}
	return override.Set(env, c, o)
}

func clearCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "clear",
		Usage:     "remove a group's overrides, or release its hold",
		ArgsUsage: "NAME",
		Description: `Without --limit, --rate or --hold, the command removes all three. If a temporary limit or rate (set with
--until) has suspended a lasting value, the lasting value applies again, and a second call removes it too.
The exit code is 1 if there is nothing to remove.

  belfry groups clear acme --hold
  belfry groups clear acme`,
		Flags: cmdutil.ChangeFlags(
			&cli.BoolFlag{Name: "limit", Usage: "remove the limit"},
			&cli.BoolFlag{Name: "rate", Usage: "remove the rate"},
			&cli.BoolFlag{Name: "hold", Usage: "release the hold"},
		),
		Action: env.Action(runClear),
	}
}

func runClear(env *cmdutil.Env, c *cli.Context) error {
	for _, flag := range []string{"limit", "rate", "hold"} {
		if c.IsSet(flag) && !c.Bool(flag) { // on its own, it would select every setting
			return cmdutil.Usagef("--%s=false selects nothing; name only the settings to remove", flag)
		}
	}
	return override.Clear(env, c, core.OverrideFilter{Group: c.Args().First(), Limit: c.Bool("limit"), Rate: c.Bool("rate"), Hold: c.Bool("hold")})
}
