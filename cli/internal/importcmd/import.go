package importcmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/importer"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// New returns the "import" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "import",
		Usage: "convert crontabs, Kubernetes CronJobs or systemd timers to a job file",
		Description: `Writes a job file to standard output, which you can then load with belfry job import. No backend is
needed. Differences in behaviour and settings that cannot be converted are listed next to each job
in the file, and also on standard error.

An entry is left out if it cannot be converted, or if its job would run without a condition or another
guard. The command then writes the other jobs and exits with code 2.

  belfry import crontab /etc/crontab --tz Europe/Paris > jobs.yaml
  belfry job import jobs.yaml --dry-run`,
		Subcommands: []*cli.Command{crontabCommand(env), cronJobCommand(env), timerCommand(env)},
	}
}

func importFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "tz", Usage: "IANA time `ZONE` for schedules that have no zone; use the zone of the machine that the schedules come from"},
		&cli.StringFlag{Name: "queue", Usage: "`NAME` of the queue for all converted jobs; only pods that serve this queue run the jobs"},
	}
}

// importOptions parses the flags defined by importFlags.
func importOptions(c *cli.Context) (importer.Options, error) {
	opts := importer.Options{Zone: c.String("tz"), Queue: c.String("queue")}
	if opts.Zone != "" {
		if _, bad := timetext.Zone(opts.Zone); bad != nil {
			return opts, cmdutil.Usagef("--tz: %w", bad)
		}
	}
	return opts, nil
}

// convertFile converts the FILE argument using read, and prints the result.
func convertFile(env *cmdutil.Env, c *cli.Context, read func(string, io.Reader, importer.Options) (*importer.Result, error)) error {
	opts, err := importOptions(c)
	if err != nil {
		return err
	}
	file := c.Args().First()
	in, done, err := env.OpenInput(file)
	if err != nil {
		return cmdutil.Usagef("%w; give a file name, or \"-\" for standard input", err)
	}
	defer done()
	name := file
	if file == "-" {
		name = ""
	}
	result, err := read(name, in, opts)
	if err != nil {
		return importError(cmdutil.DisplayName(file), err)
	}
	return printResult(env, cmdutil.DisplayName(file), result)
}

func importError(file string, err error) error {
	if errors.Is(err, importer.ErrZone) {
		return cmdutil.Usagef("%s: %w; set the zone with --tz, for example --tz Europe/Paris", file, err)
	}
	return cmdutil.Usagef("%s: %w", file, err)
}

// printResult writes the job file to standard output and a summary to standard error.
func printResult(env *cmdutil.Env, file string, result *importer.Result) error {
	if len(result.Entries) == 0 {
		return cmdutil.Usagef("no scheduled jobs found in %s", strings.Join(append([]string{file}, result.Summary()[1:]...), "; "))
	}
	for _, line := range result.Summary() {
		fmt.Fprintln(env.Stderr, line)
	}
	if err := result.Write(env.Stdout); err != nil {
		return output.WrapWriteError(err)
	}
	if _, lost := result.Count(); lost > 0 {
		return cmdutil.Usagef("the job file is incomplete, because %d of %d entries were left out; correct them and convert again, or keep them in the old scheduler",
			lost, len(result.Entries))
	}
	return nil
}
