package jobcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

func resumeCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "resume",
		Usage:     "resume paused jobs; each job runs again at its next scheduled time",
		ArgsUsage: "ID...",
		Description: bulkHelp + `

  belfry job resume backup
  belfry job resume --prefix billing/ --paused-for "CRM migration" --yes`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: flagPausedFor, Usage: "with --prefix or --label, end only the pauses whose reason is `TEXT`"},
		}, bulkFlags(), cmdutil.ChangeFlags()),
		Action: env.Action(runResume),
	}
}

const flagPausedFor = "paused-for"

func runResume(env *cmdutil.Env, c *cli.Context) error {
	if isBulk(c) {
		return bulkResume(c).run(env, c)
	}
	if c.IsSet(flagPausedFor) {
		return cmdutil.Usagef("--paused-for requires --prefix or --label; add one of them, or remove --paused-for")
	}
	return forEachJob(env, c, "resumed", func(ctx context.Context, s client.Client, ch *change) error {
		return s.Resume(ctx, ch.Job)
	})
}

// bulkResume resumes the paused jobs. It warns if their reasons differ, because some of the pauses are
// then probably unrelated.
func bulkResume(c *cli.Context) *bulkChange {
	b := &bulkChange{
		verb: "resume", done: "resumed",
		apply: func(ctx context.Context, s client.Client, id string) error { return s.Resume(ctx, id) },
	}
	filtered, reason := c.IsSet(flagPausedFor), c.String(flagPausedFor)
	var first *core.JobStatus
	b.needed = func(j *core.JobStatus) bool {
		switch {
		case j.Paused == nil, filtered && j.Paused.Reason != reason:
			return false
		case first == nil:
			first = j
		case b.warning == "" && j.Paused.Reason != first.Paused.Reason:
			b.warning = fmt.Sprintf("the pauses have different reasons, such as %s (%s) and %s (%s); select one reason with --paused-for",
				pauseName(first.Paused), first.ID, pauseName(j.Paused), j.ID)
		}
		return true
	}
	return b
}
