package jobcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

func cancelCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "cancel",
		Usage:     "cancel running or waiting runs of a job",
		ArgsUsage: "ID",
		Description: `Without flags, cancels the job's current run, and fails if there is more than one. --run selects
runs by fire time, as shown by belfry job get. --backfills stops backfills in progress from creating
more triggers. --all cancels all runs and also stops backfills.

A waiting run is cancelled immediately. For a running handler, the pod cancels the handler's
context. If the handler still succeeds, the run counts as succeeded. --run also dismisses a
job-run-failed problem, with all of its failures, if it names the latest one.

  belfry job cancel backup
  belfry job cancel backup --run 2026-01-02T03:00:00Z --reason "wrong database"
  belfry job cancel backup --all
  belfry job cancel backup --backfills`,
		Flags: cmdutil.ChangeFlags(
			&cli.StringSliceFlag{Name: "run", Usage: "scheduled `TIME` of a run to cancel; may be repeated"},
			&cli.BoolFlag{Name: "all", Usage: "cancel all runs of the job and stop its backfills"},
			&cli.BoolFlag{Name: "backfills", Usage: "stop the job's backfills from creating more runs"},
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` to record as the reason in the job's history; default \"cancelled\""},
		),
		Action: env.Action(runCancel),
	}
}

// A cancellation is the result of cancelling one run or one backfill.
type cancellation struct {
	Job    string    `json:"job"`
	Change string    `json:"change"` // cancelled, cancelling, over, dismissed, backfill-ended
	Fire   time.Time `json:"fire"`   // fire time of the run, or the next fire time of the backfill
	Remark string    `json:"remark"`
}

func runCancel(env *cmdutil.Env, c *cli.Context) error {
	named, err := runTimes(c)
	if err != nil {
		return err
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		x := &canceller{s: s, job: c.Args().First(), reason: c.String("reason"), list: []cancellation{}}
		err := x.cancel(ctx, named, c.Bool("all"), c.Bool("backfills"))
		if len(x.list) == 0 && err != nil {
			return err
		}
		return errors.Join(env.Print(c, x.list, x.table), err)
	})
}

// runTimes parses the values of --run.
func runTimes(c *cli.Context) ([]time.Time, error) {
	var times []time.Time
	for _, text := range c.StringSlice("run") {
		t, err := time.Parse(time.RFC3339Nano, text)
		if err != nil {
			return nil, cmdutil.Usagef("--run: %q is not a fire time; use an RFC 3339 timestamp such as 2026-01-02T15:04:05Z", text)
		}
		times = append(times, t)
	}
	if len(times) > 0 && c.Bool("all") {
		return nil, cmdutil.Usagef("--run and --all cannot be combined; remove one of them")
	}
	return times, nil
}

// A canceller cancels runs of one job and collects the results.
type canceller struct {
	s           client.Client
	job, reason string
	list        []cancellation
}

func (x *canceller) cancel(ctx context.Context, named []time.Time, all, backfills bool) error { //nolint:revive // the booleans mirror --all and --backfills
	if all || backfills { // stop backfills first, so that they create no more runs
		if err := x.endBackfills(ctx); err != nil && (!errors.Is(err, core.ErrNotFound) || !all && len(named) == 0) { // a deleted job may have live runs
			return err
		}
	}
	if backfills && !all && len(named) == 0 {
		return x.requireCancelled("no backfill is in progress")
	}
	status, err := x.s.Inspect(ctx, x.job)
	if err != nil {
		return cmdutil.WithNotFoundHint(err)
	}
	switch {
	case all:
		for i := range status.Pending {
			if err := x.run(ctx, &status.Pending[i]); err != nil {
				return err
			}
		}
		return x.requireCancelledRun(ctx, &status)
	case len(named) == 0:
		return x.only(ctx, &status)
	}
	return x.named(ctx, &status, named)
}

// requireCancelled returns an error that includes the given reason if nothing was cancelled.
func (x *canceller) requireCancelled(reason string) error {
	if len(x.list) > 0 {
		return nil
	}
	return fmt.Errorf("there is nothing to cancel for job %q, because %s; use \"belfry runs %s\" to see finished runs", x.job, reason, output.ShellWord(x.job))
}

// requireCancelledRun is like requireCancelled for a job without live runs. A fire time becomes a run
// only when a pod claims it, so the error names the command that stops an unclaimed one.
func (x *canceller) requireCancelledRun(ctx context.Context, status *core.JobStatus) error {
	if len(x.list) > 0 {
		return nil
	}
	if status.Next.IsZero() {
		return x.requireCancelled(noLiveRun)
	}
	if status.IsTask() {
		return fmt.Errorf("task %q has no run yet; use \"belfry task cancel %s\" to cancel the task", x.job, output.ShellWord(x.job))
	}
	now, err := x.s.Now(ctx)
	if err != nil {
		return err
	}
	if status.Next.After(now) {
		return x.requireCancelled(noLiveRun)
	}
	return fmt.Errorf("job %q has no run to cancel, because no pod has claimed its fire time %s yet; use \"belfry job skip %s\" to skip it",
		x.job, explain.UTC(status.Next), output.ShellWord(x.job))
}

const noLiveRun = "no run is running or waiting"

func (x *canceller) endBackfills(ctx context.Context) error {
	fills, err := x.s.EndBackfills(ctx, x.job)
	for _, f := range fills {
		x.add("backfill-ended", f.Next, output.Plural(f.Count, "fire time")+" dropped, up to "+explain.UTC(f.To))
	}
	return cmdutil.WithNotFoundHint(err)
}

// only cancels the job's single live run. It returns an error unless there is exactly one.
func (x *canceller) only(ctx context.Context, status *core.JobStatus) error {
	switch runs := status.Pending; {
	case len(runs) > 1:
		return cmdutil.Usagef("job %q has %d unfinished runs; select one with \"--run %s\", or cancel all of them with \"--all\"", x.job, len(runs), explain.Instant(runs[0].Fire))
	case len(runs) == 1:
		return x.run(ctx, &runs[0])
	case len(status.Fills) > 0:
		return cmdutil.Usagef("job %q has no current run, but a backfill is in progress; stop the backfill with --backfills or --all", x.job)
	}
	return x.requireCancelledRun(ctx, status)
}

// named cancels the runs with the given fire times. It continues after an error.
func (x *canceller) named(ctx context.Context, status *core.JobStatus, times []time.Time) error {
	var errs []error
	for _, t := range times {
		switch r, failures := findRun(status.Pending, t), status.IrregularFailures; {
		case r != nil:
			errs = append(errs, x.run(ctx, r))
		case len(failures) > 0 && hasFireTime(&failures[0], t):
			errs = append(errs, x.dismiss(ctx, &failures[0]))
		default:
			errs = append(errs, x.notLive(status, t))
		}
	}
	return errors.Join(errs...)
}

// findRun returns the run with fire time t, or nil. It also accepts a match to the millisecond,
// because that is the precision at which manual triggers are displayed.
func findRun(runs []core.RunStatus, t time.Time) *core.RunStatus {
	var near *core.RunStatus
	for i := range runs {
		switch r := &runs[i]; {
		case r.Fire.Equal(t):
			return r
		case r.Fire.Truncate(time.Millisecond).Equal(t):
			near = r
		}
	}
	return near
}

func hasFireTime(o *core.Outcome, t time.Time) bool {
	return o.Fire.Equal(t) || o.Fire.Truncate(time.Millisecond).Equal(t)
}

// dismiss ends the problem of the failed runs that were not the job's regular work.
func (x *canceller) dismiss(ctx context.Context, failure *core.Outcome) error {
	if err := x.s.Cancel(ctx, failure.Trigger, x.reason); err != nil {
		return err
	}
	x.add("dismissed", failure.Fire, "its failure, and those of earlier custom runs and backfills, are no longer reported")
	return nil
}

// notLive returns an error that explains why there is no live run with fire time t.
func (x *canceller) notLive(status *core.JobStatus, t time.Time) error {
	for _, o := range status.Recent {
		if hasFireTime(&o, t) {
			return fmt.Errorf("the run of job %q with fire time %s already ended at %s; its outcome was %q", x.job, explain.UTC(t), explain.UTC(o.Ended), o.Kind)
		}
	}
	return fmt.Errorf("cannot cancel the run of job %q with fire time %s: %w; use \"belfry job get %s\" to see the job's runs", x.job, explain.UTC(t), core.ErrNotFound, output.ShellWord(x.job))
}

// run cancels one run, which may have ended since it was read.
func (x *canceller) run(ctx context.Context, r *core.RunStatus) error {
	err := x.s.Cancel(ctx, r.Trigger, x.reason)
	switch {
	case errors.Is(err, core.ErrNotFound):
		x.add("over", r.Fire, "it had already ended")
	case err != nil:
		return err
	case explain.IsWaiting(r):
		x.add("cancelled", r.Fire, "it was waiting")
	default:
		x.add("cancelling", r.Fire, "it is running on "+cmp.Or(r.Pod, "a pod")+", which was asked to cancel it")
	}
	return nil
}

func (x *canceller) add(kind string, fire time.Time, remark string) {
	x.list = append(x.list, cancellation{x.job, kind, fire, remark})
}

func (x *canceller) table(w io.Writer) {
	for _, r := range x.list {
		output.Row(w, r.Change, r.Job, explain.UTC(r.Fire), r.Remark)
	}
}
