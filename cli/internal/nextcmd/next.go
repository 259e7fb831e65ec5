package nextcmd

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// New returns the "next" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "next",
		Usage:     "show the next fire times of a schedule",
		ArgsUsage: "EXPR",
		Description: `EXPR is a schedule in job file syntax, a bare cron expression or a duration. No backend is needed.
Separate several schedules with ";" to see their merged fire times. An "after completion" schedule has
no fixed fire times, so use belfry job get to see the next fire time of such a job.

Each fire time is shown in UTC and in local time, with a note if a daylight saving change affects
that time. A plain-English description of EXPR is printed on standard error.

A cron expression or a time without a time zone is interpreted in the zone of --tz. This command
defaults to UTC, but a job's schedule must always specify a zone.

  belfry next "0 9 * * MON-FRI" --tz Asia/Seoul
  belfry next "30 2 * * *" --tz Europe/Paris --from 2026-03-27T00:00:00Z -n 4
  belfry next "*/15 9-16 * * MON-FRI; every 1h" --tz Europe/Paris
  belfry next 90s
  belfry next "cron 0 9 * * * UTC" --output json`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "tz", Value: "UTC", Usage: "IANA time `ZONE` in which to show local times; it is also the default zone for EXPR"},
			&cli.IntFlag{Name: "n", Value: 10, Usage: "`NUMBER` of fire times to show (range: 1 to 10000)"},
			&cli.StringFlag{Name: "from", Usage: "show fire times after `TIME`; defaults to the current time"},
			&cli.StringFlag{Name: "id", Usage: "job `ID`; required if the cron expression contains \"H\", which stands for a value derived from a hash of the ID"},
			cmdutil.OutputFlag(),
		},
		Action: env.Action(runNext),
	}
}

func runNext(env *cmdutil.Env, c *cli.Context) error {
	n, now := c.Int("n"), time.Now()
	if n < 1 || n > 10000 {
		return cmdutil.Usagef("-n: %d is out of range; use 1 to 10000", n)
	}
	from, err := cmdutil.ParseTime("from", c.String("from"), now)
	if err != nil {
		return err
	}
	if from.IsZero() {
		from = now
	}
	zone, err := time.LoadLocation(c.String("tz"))
	if err != nil {
		return cmdutil.Usagef("--tz: %w; use an IANA zone such as Asia/Seoul", err)
	}
	schedule, zoneless, err := explain.ReadSchedule(c.Args().First(), c.String("tz"), c.IsSet("tz"))
	if err != nil {
		return err
	}
	if id := c.String("id"); id != "" {
		schedule = schedule.For(id)
	} else if schedule.Err() != nil && schedule.For("any").Err() == nil {
		return cmdutil.Usagef("the schedule %q needs a job ID to compute its hash placeholder \"H\"; add \"--id ID\"", c.Args().First())
	}
	if err := schedule.Err(); err != nil {
		return err
	}
	job := &core.Job{ID: c.String("id"), Schedule: schedule}
	times := explain.FormatFireTimes(job, schedule.After(from), n)
	if c.IsSet("tz") {
		convertTimes(job, times, zone)
	}
	afterCompletion := schedule.CompletionInterval() != 0
	if afterCompletion {
		fmt.Fprintf(env.Stderr, "%s; to see it, use belfry job get %s\n", jobtext.OnlyNextKnown, output.ShellWord(cmp.Or(c.String("id"), "ID")))
	}
	return env.Print(c, times, func(w io.Writer) {
		fmt.Fprintln(env.Stderr, output.Cell(describeSchedule(schedule, zoneless && !c.IsSet("tz")))) // standard output has only the times, for scripts
		jobtext.TimeRows(w, times)
		if len(times) < n && !afterCompletion {
			output.Row(w, "no further fire times")
		}
	})
}

// convertTimes formats the job's fire times in zone. It keeps a note about a clock change in the
// schedule's own zone, unless the new local time needs a note itself.
func convertTimes(job *core.Job, times []explain.FireTime, zone *time.Location) {
	for i, t := range times {
		times[i] = explain.NewFireTime(t.UTC, zone)
		if times[i].Note == "" && t.Note != "" {
			times[i].Note = "in " + explain.ZoneAt(job, t.UTC).String() + ", " + t.Note
		}
	}
}

// describeSchedule returns the schedule in plain English, followed by any warnings. assumed is true
// if the time zone is the default.
func describeSchedule(s core.Schedule, assumed bool) string {
	text := s.Words()
	switch {
	case assumed && len(s.Parts()) > 1:
		text += " (UTC is the default zone; use --tz to change it)"
	case assumed:
		text += " (the default zone; use --tz to change it)"
	}
	return text + jobtext.Caution(s)
}
