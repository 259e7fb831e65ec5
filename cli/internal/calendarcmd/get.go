package calendarcmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/daysoff"
)

func getCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "get",
		Usage:     "show the dates in a calendar",
		ArgsUsage: "CALENDAR",
		Description: `The output is a plain list that belfry calendar put accepts as input.

  belfry calendar get de > de.txt`,
		Flags: cmdutil.GlobalFlags(),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			name := c.Args().First()
			all, today, err := ReadAll(ctx, s)
			if err != nil {
				return err
			}
			i := slices.IndexFunc(all, func(c core.Calendar) bool { return c.Name == name })
			if i < 0 {
				return withNotFoundHint(name, core.ErrNotFound)
			}
			return env.Print(c, all[i], func(w io.Writer) {
				fmt.Fprintf(w, "# %s: %s\n", output.Cell(name), daysoff.Since(all[i].Days, today))
				for _, d := range all[i].Days {
					dayRow(w, d)
				}
			})
		}),
	}
}
