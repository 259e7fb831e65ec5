package jobcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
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
	status := a.preview
	if status == nil {
		status = newStatus(job, time.Now())
	}
	if at, once := explain.OneOff(job.Schedule); once && a.changes("schedule") && !status.Next.Equal(at) && at.Before(explain.PreviewFrom(job.Schedule, time.Now())) {
		return cmdutil.WithFlagNames(c, &core.FieldError{Field: "schedule", Problem: "the time " + explain.UTC(at) + " is in the past", Remedy: "choose a time in the future, or run the job manually"})
	}
	a.Change = map[string]string{"updated": "would be updated", "created": "would be created", "put": "would be put"}[a.Change]
	a.describe(c, job, time.Time{})
	a.Next = explain.NextFireTimes(status, dryTimes)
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

// previewStatus returns the status that a stored job would have with the given definition. It returns
// nil if the server is too old to report it.
func previewStatus(ctx context.Context, s client.Client, stored *core.JobStatus, job *core.Job) (preview *core.JobStatus, _ error) {
	o := core.PutOptions{DryRun: true}
	if stored.Source != nil {
		o.Source = stored.Source.Name // an update may change the job of any file
	}
	for r, err := range s.PutAll(ctx, []core.Job{*job}, o) {
		if err != nil {
			return nil, err
		}
		if r.Err != nil || r.Progress == nil {
			return nil, r.Err
		}
		preview = &core.JobStatus{Job: *job, Next: r.Next, Progress: *r.Progress, Paused: stored.Paused}
		// The run that waits for a slot in a group stands for the old next fire time.
		preview.Pending = slices.DeleteFunc(slices.Clone(stored.Pending), func(run core.RunStatus) bool { return run.Fire.Equal(stored.Next) })
	}
	return preview, nil
}

// newStatus returns the status of a job that is created now.
func newStatus(job *core.Job, now time.Time) *core.JobStatus {
	status := &core.JobStatus{Job: *job}
	for fire := range job.FireTimes(explain.PreviewFrom(job.Schedule, now)) {
		status.Next = fire
		break
	}
	if explain.AfterCompletion(job) && len(job.DaysOff) == 0 { // excluded dates can postpone the first run
		first := explain.Later(now.UTC().Truncate(time.Millisecond), job.NotBefore)
		if job.NotAfter.IsZero() || !first.After(job.NotAfter) {
			status.Next = first
		}
	}
	return status
}
