package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
)

func skipCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "skip",
		Usage:     "skip the next scheduled run of one or more jobs",
		ArgsUsage: "ID...",
		Description: `Skips the next scheduled run and records the reason. A scheduled run that is queued, for example in
a concurrency group, counts as the next run. --until skips every fire time up to and including TIME.
Use belfry job unskip to undo skips.

  belfry job skip backup --reason "the disk is being replaced"
  belfry job skip report --until 2026-12-31T23:59:59Z`,
		Flags: cmdutil.ChangeFlags(
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` to record as the reason in the job's history"},
			&cli.StringFlag{Name: "until", Usage: "skip all fire times up to and including `TIME`, which is an RFC 3339 timestamp or an offset from now such as +2h"},
		),
		Action: func(c *cli.Context) error {
			until, err := cmdutil.TimeFlag(c, "until")
			if err != nil {
				return err
			}
			return forEachJob(env, c, "skipped", func(ctx context.Context, s client.Client, ch *change) error {
				return skipJob(ctx, s, ch, c.String("reason"), until)
			})
		},
	}
}

func skipJob(ctx context.Context, s client.Client, ch *change, reason string, until time.Time) error {
	o, err := s.Skip(ctx, ch.Job, reason, until)
	if err != nil {
		return err
	}
	// A failed read must not fail the command, because a retry would skip another fire time.
	j, err := s.Job(ctx, ch.Job)
	ch.Skipped = &skipped{Fire: o.Fire, Through: o.Through, Count: o.Count, Next: j.Next, NextUnknown: err != nil}
	ch.Skipped.NextAfterRun = err == nil && explain.AwaitsCompletion(&j)
	if o.Count == 0 { // the skip has no fire time yet
		ch.Skipped.Through = until.UTC()
	}
	ch.detail = ch.Skipped.String()
	return nil
}

func unskipCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "unskip",
		Usage:     "restore future runs that were skipped with \"belfry job skip\"",
		ArgsUsage: "ID...",
		Description: `Skipped fire times that are still in the future will run. To run skipped fire times that have
already passed, use belfry job backfill. To list a job's skips, use belfry job get.

  belfry job unskip backup`,
		Flags:  cmdutil.ChangeFlags(),
		Action: func(c *cli.Context) error { return forEachJob(env, c, "unskipped", unskipJob) },
	}
}

func unskipJob(ctx context.Context, s client.Client, ch *change) error {
	now, err := s.Now(ctx)
	if err != nil {
		return err
	}
	if ch.Unskipped, err = s.Unskip(ctx, ch.Job); err != nil {
		return err
	}
	if len(ch.Unskipped) == 0 {
		ch.Change = "unchanged"
		ch.detail = noFutureSkips
		return nil
	}
	// A failed read must not fail the command, because the skips are already undone.
	ch.detail = "the restored fire times could not be read"
	if j, err := s.Job(ctx, ch.Job); err == nil {
		ch.detail = restoredRanges(&j, ch.Unskipped, now)
	}
	return nil
}

const noFutureSkips = "no future fire time is skipped"

// restoredRanges describes the fire times that job regains if skips are undone at the time now.
func restoredRanges(job *core.JobStatus, skips []jobtype.Skip, now time.Time) string {
	var ranges []string
	for _, skip := range skips {
		if first, last := explain.RestoredFireTimes(job, skip, now); !first.IsZero() {
			ranges = append(ranges, skipRange(jobtype.Skip{From: first, Through: last}))
		}
	}
	return cmp.Or(strings.Join(slices.Compact(ranges), ", "), noFutureSkips)
}

func skipRange(k jobtype.Skip) string {
	if k.From.Equal(k.Through) {
		return explain.UTC(k.From)
	}
	return explain.UTC(k.From) + " to " + explain.UTC(k.Through)
}

// A skipped describes the fire times that were skipped and the job's next fire time.
type skipped struct {
	Fire    time.Time `json:"fire,omitzero"`
	Through time.Time `json:"through,omitzero"` // last skipped fire time if there are several, or the end of the skip if Count is 0
	Count   int       `json:"count"`
	Next    time.Time `json:"next,omitzero"`

	NextUnknown  bool `json:"next_unknown,omitempty"`   // the job could not be read after the skip
	NextAfterRun bool `json:"next_after_run,omitempty"` // the next fire time depends on the end of the current run
}

func (s *skipped) String() string {
	text := explain.UTC(s.Fire)
	if s.Count == 0 {
		text = "any fire time up to " + explain.UTC(s.Through)
	}
	if s.Count > 1 {
		text = fmt.Sprintf("%s to %s", output.Plural(s.Count, "fire time")+", "+text, explain.UTC(s.Through))
	}
	if s.NextUnknown {
		return text + "; the next fire time could not be read"
	}
	if s.NextAfterRun {
		return text + "; next " + jobtext.AfterCurrentRun
	}
	if s.Next.IsZero() {
		return text + "; no fire time is left"
	}
	return text + "; next " + explain.UTC(s.Next)
}
