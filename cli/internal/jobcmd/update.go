package jobcmd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/base/timetext"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/joblinks"
)

func updateCommand(env *cmdutil.Env, definition []cli.Flag) *cli.Command {
	return &cli.Command{
		Name:      "update",
		Usage:     "change fields of a job",
		ArgsUsage: "ID [-- PROGRAM ARGUMENTS...]",
		Description: `Changes only the fields whose flags you give, and prints the changes. A new schedule takes effect
from the current time, or from the job's oldest overdue fire time. If another client changes the job
concurrently, your change is applied to the updated job.

To reset a field to its default, set a number or duration to 0, a text or time to "", and a policy
to the name of its default. The exception is --retry-jitter 0, which switches jitter off.
--label KEY- removes a label. The values of other repeatable flags, such as --cron and --requires,
replace the stored list. A program after "--" replaces the program and its arguments, and keeps the
rest of the payload, such as dir and env.

  belfry job update backup --cron "30 3 * * *" --tz Europe/Berlin
  belfry job update ping --retry-max 5 --timeout 0 --dry-run
  belfry job update report --label team=sales --label tier-
  belfry job update backup -- pg_dump -f /backup/new app`,
		Flags: slices.Concat([]cli.Flag{
			&cli.BoolFlag{Name: "dry-run", Usage: "show the changes and the next fire times, without updating the job"},
		}, definition, cmdutil.ChangeFlags()),
		Action: env.Action(func(env *cmdutil.Env, c *cli.Context) error { return runUpdate(env, c, definition) }),
	}
}

// A redefinition is the output of "belfry job add" and "belfry job update".
type redefinition struct {
	change

	Schedule core.Schedule      `json:"schedule"`
	Words    string             `json:"words"`              // the schedule in plain English
	Caution  string             `json:"caution,omitempty"`  // warning about an ambiguous schedule
	Fields   []fieldChange      `json:"fields,omitempty"`   // fields that differ from the stored definition
	Next     []explain.FireTime `json:"next"`               // the next fire time, or several for a dry run
	Unserved string             `json:"unserved,omitempty"` // reason that no live pod can run the job
	Missing  []string           `json:"missing,omitempty"`  // downstream jobs that do not exist
	nextTimes
	joblinks.Findings

	old     *core.Job       // the definition before the change, if it is known
	preview *core.JobStatus // for a dry run, the stored job's status after the change, if it is known

	stored bool   // whether the job already existed
	why    string // the next fire time as text, or the reason that there is none
	when   string // Words followed by the next fire time
}

func runUpdate(env *cmdutil.Env, c *cli.Context, definition []cli.Flag) error {
	id, set, err := parseJobArgs(env, c)
	if err != nil {
		return err
	}
	isSet := func(f cli.Flag) bool { return c.IsSet(f.Names()[0]) }
	if !slices.ContainsFunc(definition, isSet) && c.NArg() == 1 {
		return cmdutil.Usagef("no fields were given, so there is nothing to change; see \"%s --help\"", c.Command.HelpName)
	}
	result := redefinition{Job: id, Change: "updated", stored: true}
	edit := func(job *core.Job) error {
		old := *job
		old.Labels = maps.Clone(job.Labels)
		if err := set(job); err != nil {
			return err
		}
		if c.IsSet("retry-jitter") { // for the other flags, 0 resets the field
			jobfield.Find(jobfield.RetryJitter).ApplyZero(job)
		}
		if job.Revision < old.Revision {
			return cmdutil.Usagef("--revision: %d is lower than the stored revision %d, so the update would be ignored; use a higher revision, or omit the flag", job.Revision, old.Revision)
		}
		if err := cmdutil.WithFlagNames(c, job.Validate()); err != nil {
			return err
		}
		if job.Handler != old.Handler || c.IsSet("params") || !bytes.Equal(job.Payload.Bytes(), old.Payload.Bytes()) {
			if err := handlers.Check(job); err != nil {
				return cmdutil.WithFlagNames(c, err)
			}
		}
		result.old = &old
		result.Fields, err = changesOf(&old, job)
		return err
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		if c.Bool("dry-run") {
			status, err := s.Job(ctx, id)
			if err != nil {
				return cmdutil.WithNotFoundHint(err)
			}
			if err := edit(&status.Job); err != nil {
				return err
			}
			if status.Job, err = s.Resolve(ctx, status.Job); err != nil {
				return cmdutil.WithFlagNames(c, err)
			}
			if result.preview, err = previewStatus(ctx, s, &status, &status.Job); err != nil {
				return cmdutil.WithFlagNames(c, err)
			}
			result.Findings = joblinks.NewChecker(s).CheckJoinsOf(ctx, result.old, &status.Job)
			return printDryRun(env, c, &result, &status.Job)
		}
		if err := s.Edit(ctx, id, edit); err != nil {
			return cmdutil.WithNotFoundHint(cmdutil.WithFlagNames(c, err))
		}
		return printDefinition(ctx, env, c, s, &result)
	})
}

// describe fills in the plain-English description of the schedule. A one-off time is shown in the
// zone of --tz.
func (a *redefinition) describe(c *cli.Context, job *core.Job, next time.Time) {
	a.Schedule, a.Words, a.Caution = job.Schedule, job.Schedule.For(job.ID).Words(), job.Schedule.Caution()
	a.when = jobtext.DescribeSchedule(job, next, time.Now())
	zone, bad := timetext.Zone(c.String("tz"))
	if at, once := explain.OneOff(job.Schedule); once && bad == nil {
		a.Words = "once, on " + at.In(zone).Format("Mon 2 Jan 2006 at 15:04:05.999") + ", " + zone.String()
		a.when = a.Words
	}
}

// changes reports whether the job is new or one of the given fields has changed.
func (a *redefinition) changes(fields ...string) bool {
	return !a.stored || slices.ContainsFunc(a.Fields, func(f fieldChange) bool { return slices.Contains(fields, f.Field) })
}

// whenRow writes the description of the schedule if the job is new or its timing has changed.
func (a *redefinition) whenRow(w io.Writer) {
	if a.changes("schedule", "days_off", "every_pod", "requires", "requires_within") {
		fmt.Fprintln(w, "  fires "+output.Cell(a.when))
	}
}

func (a *redefinition) warningRows(w io.Writer) {
	for _, warning := range a.Warnings() {
		fmt.Fprintln(w, "  warning:", output.Cell(warning))
	}
}

// printDefinition reads the job back after a change and prints the result.
func printDefinition(ctx context.Context, env *cmdutil.Env, c *cli.Context, s client.Client, a *redefinition) error {
	status, err := s.Job(ctx, a.Job)
	if err != nil {
		return err
	}
	if a.Change == "updated" && len(a.Fields) == 0 {
		a.Change = "unchanged"
	}
	a.describe(c, &status.Job, status.Next)
	a.Next, a.nextTimes, a.why = []explain.FireTime{}, timesOf(&status), jobtext.NextFire(&status)
	if !status.Next.IsZero() {
		a.Next = append(a.Next, explain.FormatFireTime(&status.Job, status.Next))
	}
	if !jobtext.IsIdle(&status) {
		a.Unserved = cmdutil.NewUnservedCheck(ctx, c, s).Reason(&status.Job)
	}
	links := joblinks.NewChecker(s)
	a.Missing = links.MissingDownstream(ctx, &status.Job)
	a.Findings = links.CheckJoinsOf(ctx, a.old, &status.Job)
	return env.Print(c, a, func(w io.Writer) {
		next := "next " + a.why
		switch {
		case a.why == jobtext.NoNextFire:
			next = "no scheduled runs"
		case status.Join != nil:
			next = a.why
		}
		fmt.Fprintf(w, "%s %s: %s, %s\n", a.Change, output.Cell(a.Job), output.Cell(a.Schedule.String()), next)
		a.whenRow(w)
		fieldRows(w, a.Fields)
		if a.Unserved != "" {
			fmt.Fprintln(w, "  unserved:", output.Cell(a.Unserved))
			if status.Handler == "" && status.Payload.IsZero() {
				fmt.Fprintf(w, "  to make the job run a program: belfry job update %s -- PROGRAM ARGUMENTS...\n", output.ShellWord(a.Job))
			}
		}
		for _, id := range a.Missing {
			fmt.Fprintf(w, "  missing: downstream job %s does not exist; create it with belfry job add\n", output.Cell(id))
		}
		a.warningRows(w)
	})
}
