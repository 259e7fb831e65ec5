package jobcmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

func pauseCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "pause",
		Usage:     "pause jobs so that they stop firing",
		ArgsUsage: "ID...",
		Description: `Fire times that pass during the pause are not run or counted. A pause does not affect runs that have
started, are queued or are waiting for a retry. Replacing or importing the job does not resume it.

If the job already has a longer pause, that pause and its reason are kept. To shorten a pause,
resume the job first.

` + bulkHelp + `

  belfry job pause backup --reason "disk is being replaced"
  belfry job pause backup --until +2h
  belfry job pause --label team=sales --dry-run`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` to show as the reason for the pause"},
			&cli.StringFlag{Name: "until", Usage: "resume automatically at `TIME`, which is an RFC 3339 timestamp or an offset from now such as +2h"},
		}, bulkFlags(), cmdutil.ChangeFlags()),
		Action: func(c *cli.Context) error {
			until, err := cmdutil.TimeFlag(c, "until")
			if err != nil {
				return err
			}
			if isBulk(c) {
				return bulkPause(c.String("reason"), until).run(env, c)
			}
			return forEachJob(env, c, "paused", func(ctx context.Context, s client.Client, ch *change) error {
				return pauseJob(ctx, s, ch, c.String("reason"), until)
			})
		},
	}
}

// bulkPause pauses the jobs that are not already paused for at least as long.
func bulkPause(reason string, until time.Time) *bulkChange {
	b := &bulkChange{
		verb: "pause", done: "paused",
		apply: func(ctx context.Context, s client.Client, id string) error { return s.Pause(ctx, id, reason, until) },
	}
	b.needed = func(j *core.JobStatus) bool {
		if j.Paused == nil {
			return true
		}
		endsEarlier := !j.Paused.Until.IsZero() && (until.IsZero() || j.Paused.Until.Before(until))
		if endsEarlier && j.Paused.Reason != reason {
			b.warning = fmt.Sprintf("this replaces shorter pauses, such as %s of %s until %s; if you resume such a job earlier, pause it again",
				pauseName(j.Paused), j.ID, explain.UTC(j.Paused.Until))
		}
		return endsEarlier
	}
	return b
}

// pauseName identifies a pause by its reason, which can be empty.
func pauseName(p *core.Paused) string {
	if p.Reason == "" {
		return "an unexplained pause"
	}
	return strconv.Quote(p.Reason)
}

// pauseJob pauses a job. It notes in ch the runs that will still start, and a longer pause that was kept.
func pauseJob(ctx context.Context, s client.Client, ch *change, reason string, until time.Time) error {
	if err := s.Pause(ctx, ch.Job, reason, until); err != nil {
		return err
	}
	j, err := s.Job(ctx, ch.Job)
	if err != nil || j.Paused == nil {
		return err
	}
	if ch.Waiting = waitingRuns(&j); until.IsZero() {
		return nil
	}
	end := "indefinite"
	if !j.Paused.Until.IsZero() {
		if !j.Paused.Until.After(until) {
			return nil
		}
		end = "until " + explain.UTC(j.Paused.Until)
	}
	ch.KeptPause = j.Paused
	ch.detail = "the existing pause was kept (" + jobtext.WithCause(end, j.Paused.Reason, "") + "); resume the job first to shorten it"
	return nil
}

// waitingRuns counts the runs of a job that are queued or waiting for a retry.
func waitingRuns(j *core.JobStatus) int {
	n := 0
	for i := range j.Pending {
		if explain.IsWaiting(&j.Pending[i]) {
			n++
		}
	}
	return n
}
