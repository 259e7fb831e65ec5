package jobcmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

func backfillCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "backfill",
		Usage:     "run a job for a range of past fire times",
		ArgsUsage: "ID",
		Description: `Creates a trigger for every fire time of the job's current schedule from --from (inclusive) to --to
(exclusive). The runs start oldest first. They run one at a time unless the job's overlap policy is
allow. The command shows the fire times and asks for confirmation unless you add --yes.

  belfry job backfill backup --from 2026-01-01T00:00:00Z --to 2026-01-08T00:00:00Z --dry-run
  belfry job backfill backup --from 2026-01-01T00:00:00Z --to 2026-01-08T00:00:00Z --yes`,
		Flags: cmdutil.ChangeFlags(
			&cli.StringFlag{Name: "from", Usage: "`TIME` at which the range starts (inclusive). Give an RFC 3339 timestamp, or a relative time such as \"-24h\""},
			&cli.StringFlag{Name: "to", Usage: "`TIME` at which the range ends (exclusive). Give an RFC 3339 timestamp, or a relative time such as \"-1h\""},
			cmdutil.YesFlag(),
			&cli.BoolFlag{Name: "dry-run", Usage: "show the fire times without running the job"},
		),
		Action: env.Action(runBackfill),
	}
}

// A backfill is the output of "belfry job backfill".
type backfill struct {
	change

	From  time.Time          `json:"from"`
	To    time.Time          `json:"to"`
	Count int                `json:"count"`          // number of fire times; each becomes a trigger
	First []explain.FireTime `json:"first"`          // earliest fire times
	Last  []explain.FireTime `json:"last,omitempty"` // latest fire times, excluding those in First

	schedule core.Schedule
}

const (
	backfillFirst = 5
	backfillLast  = 2
	maxBackfill   = 1_000_000 // the limit that package core enforces
)

func runBackfill(env *cmdutil.Env, c *cli.Context) error {
	b, err := backfillRange(c)
	if err != nil {
		return err
	}
	b.Job = c.Args().First()
	err = env.WithClient(c, func(ctx context.Context, s client.Client) error { return b.preview(ctx, s) })
	if err != nil {
		return err
	}
	if c.Bool("dry-run") {
		return env.Print(c, b, b.table)
	}
	if !c.Bool("yes") {
		if err := confirmBackfill(c.Context, env, b); err != nil {
			return err
		}
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		if b.Count, err = s.Backfill(ctx, b.Job, b.From, b.To); err != nil {
			return err
		}
		b.Change = "backfilled"
		return env.Print(c, b, b.table)
	})
}

// backfillRange parses --from and --to.
func backfillRange(c *cli.Context) (*backfill, error) {
	b, now := &backfill{Change: "would be backfilled"}, time.Now()
	for _, bound := range []struct {
		flag string
		t    *time.Time
	}{{"from", &b.From}, {"to", &b.To}} {
		if c.String(bound.flag) == "" {
			return nil, cmdutil.Usagef("--%s is missing; set both --from and --to, each to a time such as 2026-01-02T15:04:05Z", bound.flag)
		}
		t, err := cmdutil.ParseTime(bound.flag, c.String(bound.flag), now)
		if err != nil {
			return nil, err
		}
		*bound.t = t
	}
	if !b.From.Before(b.To) {
		return nil, cmdutil.Usagef("--to: the end time %s is not after the start time %s; use a later end time", explain.UTC(b.To), explain.UTC(b.From))
	}
	return b, nil
}

// preview counts the fire times in the range and records the first and last few.
func (b *backfill) preview(ctx context.Context, s client.Client) error {
	status, err := s.Job(ctx, b.Job)
	if err != nil {
		return cmdutil.WithNotFoundHint(err)
	}
	if err := requireFixedFireTimes(&status.Job); err != nil {
		return err
	}
	b.schedule = status.Schedule
	b.First = []explain.FireTime{}
	var last []time.Time
	for t := range explain.FireTimesFrom(&status.Job, b.From) {
		if !t.Before(b.To) {
			break
		}
		if b.Count++; b.Count > maxBackfill {
			return cmdutil.Usagef("--to: the range that starts at %s is too long: it contains more than %d fire times; use a shorter range", explain.UTC(b.From), maxBackfill)
		}
		if len(b.First) < backfillFirst {
			b.First = append(b.First, explain.FormatFireTime(&status.Job, t))
			continue
		}
		if last = append(last, t); len(last) > backfillLast {
			last = last[1:]
		}
	}
	for _, t := range last {
		b.Last = append(b.Last, explain.FormatFireTime(&status.Job, t))
	}
	if b.Count == 0 {
		return cmdutil.Usagef("job %s has no fire times between %s and %s, so there is nothing to backfill (the job's schedule is %s)", b.Job, explain.UTC(b.From), explain.UTC(b.To), status.Schedule)
	}
	return nil
}

// requireFixedFireTimes returns an error for a job whose runs depend on other runs.
func requireFixedFireTimes(job *core.Job) error {
	switch {
	case job.Schedule.CompletionInterval() != 0:
		return cmdutil.Usagef("job %s has no fixed fire times to backfill, because its schedule is %q; use \"belfry job run %s\" instead", job.ID, job.Schedule, output.ShellWord(job.ID))
	case len(job.Requires) > 0:
		return cmdutil.Usagef("job %s has no fire times to backfill, because it runs %s; backfill those jobs instead, one fire time at a time", job.ID, explain.JoinWords(job))
	}
	return nil
}

// confirmBackfill shows the fire times on standard error and asks for confirmation.
func confirmBackfill(ctx context.Context, env *cmdutil.Env, b *backfill) error {
	if output.IsTerminal(env.Stdin) {
		if err := output.WriteTable(env.Stderr, b.table); err != nil {
			return err
		}
	}
	return env.Confirm(ctx, fmt.Sprintf("Run %s for these %s?", b.Job, output.Plural(b.Count, "fire time")), "add --yes to confirm, or --dry-run to preview")
}

func (b *backfill) table(w io.Writer) {
	fmt.Fprintf(w, "%s %s: %s from %s to before %s, on schedule %s\n",
		output.Cell(b.Job), b.Change, output.Plural(b.Count, "fire time"), explain.UTC(b.From), explain.UTC(b.To), output.Cell(b.schedule.String()))
	jobtext.TimeRows(w, b.First)
	if left := b.Count - len(b.First) - len(b.Last); left > 0 {
		fmt.Fprintf(w, "... %d more\n", left)
	}
	jobtext.TimeRows(w, b.Last)
	if b.Change == "backfilled" {
		fmt.Fprintf(w, "to see progress: belfry job get %s\n", output.ShellWord(b.Job))
		fmt.Fprintf(w, "to see outcomes: belfry runs %s\n", output.ShellWord(b.Job))
		fmt.Fprintf(w, "to stop it:      belfry job cancel %s --backfills (or --all to also cancel its current runs)\n", output.ShellWord(b.Job))
	}
}
