package importcmd

import (
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/importer"
)

func crontabCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "crontab",
		Usage:     "convert a crontab to a job file",
		ArgsUsage: "FILE",
		Description: `FILE is a user's crontab, /etc/crontab or a file in /etc/cron.d. Use - for standard input. Cron uses
the local time zone of its machine, so give that zone with --tz unless the crontab sets CRON_TZ.

  crontab -l | belfry import crontab - --tz Europe/Paris > jobs.yaml
  belfry import crontab /etc/cron.d/backup --tz UTC --queue db1 --prefix db1/`,
		Flags: slices.Concat(importFlags(), []cli.Flag{
			&cli.StringFlag{Name: "prefix", Usage: "`TEXT` to put before each job ID, so that the jobs of different machines or users get different IDs"},
			&cli.BoolFlag{Name: "system", Usage: "read the system crontab format, which has a user name before each command; by default the format is detected from the path and the content"},
		}),
		Action: func(c *cli.Context) error {
			kind := importer.Guess
			if c.IsSet("system") {
				kind = importer.User
			}
			if c.Bool("system") {
				kind = importer.System
			}
			return convertFile(env, c, func(name string, r io.Reader, opts importer.Options) (*importer.Result, error) {
				opts.Prefix = c.String("prefix")
				return importer.Crontab(name, r, kind, opts)
			})
		},
	}
}
