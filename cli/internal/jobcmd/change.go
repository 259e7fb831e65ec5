package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A change is the output of a command that modifies a job.
type change struct {
	Job    string `json:"job"`
	Change string `json:"change"`         // "created", "deleted", ...
	Runs   int    `json:"runs,omitempty"` // for a deleted job, the number of handlers that are still running

	Waiting int `json:"waiting,omitempty"` // for a paused job, the number of queued runs and retries that will still start

	Skipped   *skipped       `json:"skipped,omitempty"`
	Unskipped []jobtype.Skip `json:"unskipped,omitempty"`
	KeptPause *core.Paused   `json:"kept_pause,omitempty"` // an existing pause that outlasts the requested one

	detail string // follows the job id in text output
}

// forEachJob calls act for each job ID on the command line and prints the changes. It continues
// after an error.
func forEachJob(env *cmdutil.Env, c *cli.Context, done string, act func(ctx context.Context, s client.Client, ch *change) error) error {
	ids := c.Args().Slice()
	if len(ids) == 0 {
		return cmdutil.Usagef("ID is missing; see %s --help", c.Command.HelpName)
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		changes := []change{}
		var errs []error
		for _, id := range ids {
			ch := change{Job: id, Change: done}
			if err := act(ctx, s, &ch); err != nil {
				errs = append(errs, cmdutil.WithNotFoundHint(cmdutil.WithFlagNames(c, err)))
				continue
			}
			changes = append(changes, ch)
		}
		return errors.Join(append(errs, printChanges(env, c, changes))...)
	})
}

func printChanges(env *cmdutil.Env, c *cli.Context, changes []change) error {
	return env.Print(c, changes, func(w io.Writer) {
		for _, ch := range changes {
			if ch.detail != "" {
				fmt.Fprintf(w, "%s %s: %s\n", ch.Change, output.Cell(ch.Job), output.Cell(ch.detail))
			} else {
				fmt.Fprintln(w, ch.Change, output.Cell(ch.Job))
			}
			if ch.Waiting > 0 {
				fmt.Fprintf(w, "  %s triggered before the pause will still start; to cancel: belfry job cancel %s --all\n",
					output.Plural(ch.Waiting, "run"), output.ShellWord(ch.Job))
			}
			if ch.Runs > 0 {
				fmt.Fprintf(w, "  %s will continue until the handler returns; to cancel: belfry job cancel %s --all\n",
					output.Plural(ch.Runs, "run"), output.ShellWord(ch.Job))
			}
		}
	})
}
