package archivecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/explain"
)

// New returns the "archive" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "archive",
		Usage: "list the archives of logs and outcomes, or forget one",
		Description: `A pod that has written to its archive (see belfry pod --archive) publishes the location in the store.
Commands and the dashboard read all published archives.`,
		Subcommands: []*cli.Command{listCommand(env), forgetCommand(env)},
	}
}

func listCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "list",
		Usage: "list the published archives",
		Description: `Shows each archive with its estimated size and the live pods that write to it. The command does not
access the archives. belfry doctor reports an archive that fails.

  belfry archive list`,
		Flags: cmdutil.GlobalFlags(),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			all, err := s.ArchiveLocations(ctx)
			if err != nil {
				return err
			}
			return env.Print(c, all, func(w io.Writer) {
				output.Row(w, "LOCATION", "HOST", "SIZE", "PODS", "PUBLISHED UNTIL")
				for _, l := range all {
					size := fmt.Sprintf("%.1f MB", float64(l.Size)/1e6)
					output.Row(w, l.URL, cmp.Or(l.Host, "-"), size, cmp.Or(strings.Join(l.Pods, ","), "-"), explain.UTC(l.Expires))
				}
			})
		}),
	}
}

func forgetCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "forget",
		Usage:     "stop reading an archive that is mistyped or no longer exists",
		ArgsUsage: "LOCATION",
		Description: `Removes a location that belfry archive list shows. The archived data is not deleted, and no longer
expires. The command refuses an archive to which a live pod writes. A pod that uses the location
later publishes it again.

  belfry archive forget 's3://lgos/belfry?region=eu-west-1'
  belfry archive forget /var/lib/belfry/archive --host old-server`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.StringFlag{Name: "host", Usage: "forget only the directory on the machine `NAME`; by default, it is forgotten for all machines"},
			cmdutil.ActorFlag(),
		),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			location := c.Args().First()
			if err := s.ForgetArchive(ctx, location, c.String("host")); err != nil {
				return err
			}
			result := struct {
				Forgotten string `json:"forgotten"`
			}{location}
			return env.Print(c, result, func(w io.Writer) { fmt.Fprintf(w, "forgot the archive %s\n", output.Cell(location)) })
		}),
	}
}
