package calendarcmd

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
)

func deleteCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:        "delete",
		Usage:       "delete a calendar that no job uses",
		ArgsUsage:   "CALENDAR",
		Description: "  belfry calendar delete de",
		Flags:       cmdutil.GlobalFlags(),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			name := c.Args().First()
			if err := s.DeleteCalendar(ctx, name); err != nil {
				return withNotFoundHint(name, err)
			}
			result := calendarChange{Calendar: name, Change: "deleted"}
			return env.Print(c, result, func(w io.Writer) { fmt.Fprintln(w, result.Change, output.Cell(name)) })
		}),
	}
}
