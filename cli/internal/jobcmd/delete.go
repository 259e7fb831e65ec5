package jobcmd

import (
	"context"
	"errors"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

func deleteCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "delete",
		Usage:     "delete jobs",
		ArgsUsage: "ID...",
		Description: `Handlers that are already running continue, and the output reports how many there are. Runs of a
deleted job are not retried. The commands "runs", "why", "job logs" and "job cancel" still work for
those runs.

` + bulkHelp + `

  belfry job delete backup
  belfry job delete job-0 job-1
  belfry job delete --prefix trial/ --dry-run`,
		Flags: cmdutil.ChangeFlags(bulkFlags()...),
		Action: func(c *cli.Context) error {
			if isBulk(c) {
				return (&bulkChange{
					verb: "delete", done: "deleted",
					apply: func(ctx context.Context, s client.Client, id string) error { return s.Delete(ctx, id) },
				}).run(env, c)
			}
			return runDelete(env, c)
		},
	}
}

// runDelete deletes the jobs listed on the command line.
func runDelete(env *cmdutil.Env, c *cli.Context) error {
	ids := c.Args().Slice()
	if len(ids) == 0 {
		return cmdutil.Usagef("ID is missing; see %s --help", c.Command.HelpName)
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		deleted, err := s.DeleteAll(ctx, ids...)
		changes := []change{}
		for _, id := range ids {
			if runs, ok := deleted[id]; ok {
				changes = append(changes, change{Job: id, Change: "deleted", Runs: runs})
				delete(deleted, id) // print an ID once even if it was given twice
			}
		}
		var errs []error
		for _, err := range splitErrors(err) {
			errs = append(errs, cmdutil.WithNotFoundHint(cmdutil.WithFlagNames(c, err)))
		}
		return errors.Join(append(errs, printChanges(env, c, changes))...)
	})
}

// splitErrors returns the errors that were joined into err, or err alone.
func splitErrors(err error) []error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()
	}
	if err == nil {
		return nil
	}
	return []error{err}
}
