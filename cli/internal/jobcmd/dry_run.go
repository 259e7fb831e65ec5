package jobcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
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
	scheduled := !a.stored || slices.ContainsFunc(a.Fields, func(f fieldChange) bool { return f.Field == "schedule" })
	if scheduled {
		from = explain.PreviewFrom(job.Schedule, from)
	}
	a.Change = map[string]string{"updated": "would be updated", "created": "would be created", "put": "would be put"}[a.Change]
	a.describe(c, job, time.Time{})
	a.Next = explain.FirstTimes(job.FireTimes(from), dryTimes, job.Schedule.Location())
	a.nextTimes = nextTimes{a.Next[:min(len(a.Next), shownTimes)]}
	if once, ok := strings.CutPrefix(job.Schedule.String(), "at "); ok && scheduled && job.Schedule.Next(from).IsZero() {
		return cmdutil.WithFlagNames(c, &core.FieldError{Field: "schedule", Problem: "the time " + once + " is in the past", Remedy: "choose a time in the future, or run the job manually"})
	}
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
		if len(a.Next) < dryTimes {
			fmt.Fprintln(w, "no further fire times")
		}
	})
}
