package runscmd

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/rpc"
	"github.com/belfry-io/belfry/internal/why"
)

// NewWhy returns the "why" command.
func NewWhy(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "why",
		Usage:     "explain why a job ran, did not run, or has not run yet",
		ArgsUsage: "JOB [TIME]",
		Description: `Explains one fire time of a job: whether it matches the schedule, when it was due, which pods could
claim it and in what order, which pod claimed it, what it is waiting for, and its outcome.

TIME is a fire time as shown by belfry runs. The form JOB@TIME is also accepted. Without TIME, the
command explains an overdue fire time. If none is overdue, the command uses the most recently
processed fire time, or else the next fire time. JOB can also be the ID of a task. If the store no
longer has the outcome of TIME, the command searches the archive.

For a job that requires upstream jobs, the command also shows which of them are missing, and why.
TIME can then be the fire time of the latest upstream run.

  belfry why backup
  belfry why backup 2026-01-02T03:00:00Z
  belfry why backup --output json`,
		Flags:  cmdutil.WithGlobalFlags(cmdutil.ArchiveFlag()),
		Action: env.Action(runWhy),
	}
}

func runWhy(env *cmdutil.Env, c *cli.Context) error {
	requested, err := whyArguments(c, time.Now())
	if err != nil {
		return err
	}
	chosen, err := env.OpenArchive(c)
	if err != nil {
		return err
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		if requested.Fire.IsZero() {
			requested = explain.ResolveRun(ctx, s, requested.Job)
		}
		e, err := explainWith(ctx, s, chosen, requested)
		if err != nil {
			return cmdutil.WithNotFoundHint(err)
		}
		return env.Print(c, e, func(w io.Writer) {
			output.Row(w, e.Heading())
			for _, l := range e.Chain {
				output.TextRows(w, "  "+l.About, l.Text)
			}
		})
	})
}

// explainWith explains a fire time using the archive that the user has chosen, which may be nil.
func explainWith(ctx context.Context, s client.Client, chosen *archive.Archive, t core.Trigger) (*why.Explanation, error) {
	if chosen == nil {
		return s.Explain(ctx, t)
	}
	if local, ok := s.(*rpc.Local); ok {
		local.Archive = chosen
		return s.Explain(ctx, t)
	}

	// A server searches only its own archives.
	e, err := s.Explain(ctx, t)
	lacksRun := errors.Is(err, core.ErrNotFound) || err == nil && e.Outcome == nil && e.Run == nil
	if !lacksRun {
		return e, err
	}
	query := why.Query{Trigger: t, Archive: chosen}
	if archived, searchErr := query.ExplainArchived(ctx, time.Now()); archived != nil || searchErr != nil {
		return archived, searchErr
	}
	return e, err
}

// whyArguments parses "JOB" or "JOB TIME". It does not split "JOB@TIME", which may be a job's ID.
func whyArguments(c *cli.Context, now time.Time) (core.Trigger, error) {
	args := c.Args().Slice()
	switch {
	case len(args) == 0 || args[0] == "":
		return core.Trigger{}, cmdutil.Usagef("the JOB argument is missing; see \"%s --help\"", c.Command.HelpName)
	case len(args) > 2:
		return core.Trigger{}, cmdutil.Usagef("unexpected argument %q; see \"%s --help\"", args[2], c.Command.HelpName)
	case len(args) == 1:
		return core.Trigger{Job: args[0]}, nil
	}
	t, err := cmdutil.ParseTime("TIME", args[1], now)
	if err != nil || t.IsZero() {
		return core.Trigger{}, cmdutil.Usagef("the TIME argument %q is not a valid time; copy a fire time from the output of \"belfry runs %s\"", args[1], output.ShellWord(args[0]))
	}
	return core.Trigger{Job: args[0], Fire: t}, nil
}
