package upgradecmd

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/health"
)

// New returns the "upgrade" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "upgrade",
		Usage: "switch the store to the newest formats after a rolling upgrade",
		Description: `The store's level is the version of its format. An existing store keeps its level until you finish
the upgrade, so that older pods can work beside new ones.`,
		Subcommands: []*cli.Command{{
			Name:        "status",
			Usage:       "show the store's level and the pods that are too old for the latest level",
			Description: "  belfry upgrade status",
			Flags:       cmdutil.GlobalFlags(),
			Action:      action(env, func(client.Client, context.Context) error { return nil }),
		}, {
			Name:  "finish",
			Usage: "raise the store to the latest level",
			Description: `Pods and clients keep working meanwhile. While a pod that is too old for that level has a session, the
command changes nothing and exits 1.

  belfry upgrade finish`,
			Flags:  cmdutil.ChangeFlags(),
			Action: action(env, client.Client.FinishUpgrade),
		}},
	}
}

// action returns an action that makes a change and then prints the status.
func action(env *cmdutil.Env, change func(client.Client, context.Context) error) cli.ActionFunc {
	return env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
		if err := change(s, ctx); err != nil {
			return err
		}
		u, err := s.Upgrade(ctx)
		if err != nil {
			return err
		}
		return env.Print(c, u, func(w io.Writer) {
			output.Row(w, "level", u.Level)
			output.Row(w, "latest", u.Latest)
			for _, f := range health.Upgrade(u) {
				fmt.Fprintf(w, "\n%s\n  do: %s\n", output.Cell(f.Problem), f.Remedy)
			}
		})
	})
}
