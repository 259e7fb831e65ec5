package jobcmd

import (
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

// dryTimes is the number of fire times that a dry run shows.
const dryTimes = 5

// printDryRun prints the fields that would change and the job's next fire times.
func printDryRun(env *cmdutil.Env, c *cli.Context, a *redefinition, job *core.Job) error {
	from := time.Now()
	if at, once := explain.OneOff(job.Schedule); once && a.changes("schedule") {
		from = explain.PreviewFrom(job.Schedule, from)
		if job.Schedule.Next(from).IsZero() {
			return cmdutil.WithFlagNames(c, &core.FieldError{Field: "schedule", Problem: "the time " + explain.UTC(at) + " is in the past", Remedy: "choose a time in the future, or run the job manually"})
		}
	}
	a.Change = map[string]string{"updated": "would be updated", "created": "would be created", "put": "would be put"}[a.Change]
	a.describe(c, job, time.Time{})
	shown := dryTimes
	if job.MaxRuns > 0 {
		shown = min(shown, max(0, job.MaxRuns-a.storedRuns))
	}
	a.Next = explain.FormatFireTimes(job, job.FireTimes(from), shown)
	if next := a.completionFire(job, from); !next.IsZero() {
		a.Next = append(a.Next, explain.FormatFireTime(job, next))
	}
	a.nextTimes = nextTimes{a.Next[:min(len(a.Next), shownTimes)]}
	if a.Change == "would be updated" && len(a.Fields) == 0 {
		a.Change = "would be unchanged"
	}
	return env.Print(c, a, func(w io.Writer) {
		fmt.Fprintf(w, "%s %s: %s\n", output.Cell(a.Job), a.Change, output.Cell(a.Schedule.String()))
		if output.IsTerminal(env.Stdout) { // keep the output stable for scripts that compare it
			a.whenRow(w)
		}
		fieldRows(w, a.Fields)
		for _, t := range a.Next {
			jobtext.TimeRow(w, t, "next")
		}
		switch {
		case job.Schedule.CompletionInterval() != 0:
			fmt.Fprintln(w, jobtext.OnlyNextKnown)
		case len(job.Requires) > 0:
			fmt.Fprintln(w, "no fire times: the job runs", output.Cell(explain.JoinWords(job)))
		case len(a.Next) < dryTimes:
			fmt.Fprintln(w, "no further fire times")
		}
		a.warningRows(w)
	})
}

// completionFire returns the next fire time that a job with an "after completion" schedule would
// have. It returns the zero time for other jobs, and if only storing the job can determine the time.
func (a *redefinition) completionFire(job *core.Job, now time.Time) time.Time {
	switch {
	case job.Schedule.CompletionInterval() == 0:
		return time.Time{}
	case !a.changes("schedule", "not_before", "not_after", "days_off", "max_runs"):
		return a.storedNext
	case a.stored || len(job.DaysOff) > 0:
		return time.Time{}
	}
	first := explain.Later(now.UTC().Truncate(time.Millisecond), job.NotBefore)
	if !job.NotAfter.IsZero() && first.After(job.NotAfter) {
		return time.Time{}
	}
	return first
}
