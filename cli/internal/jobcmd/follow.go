package jobcmd

import (
	"cmp"
	"context"
	"errors"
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
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/termtext"
	"github.com/belfry-io/belfry/internal/why"
)

const (
	// firstPollInterval is the initial delay between polls of a run. It doubles after each poll, up
	// to [cmdutil.MinPollInterval].
	firstPollInterval = 50 * time.Millisecond

	// waitReasonDelay is how long a run must wait before the reason is printed.
	waitReasonDelay = time.Second
)

// A runFollower prints the progress of one run.
type runFollower struct {
	s       client.Client
	trigger core.Trigger
	w       io.Writer // receives the progress text; io.Discard for JSON and YAML output
	format  termtext.Format
	begun   time.Time

	printed int    // number of the last attempt whose result was printed
	running int    // number of the last attempt that was reported as running
	reason  string // last reason for waiting that was printed
	live    liveOutput
	run     *core.RunStatus
	outcome *core.Outcome
	pods    *podRuns // nil unless the job runs on every pod
}

// followRun prints the progress of a run until it ends or --for elapses.
func followRun(env *cmdutil.Env, c *cli.Context, s client.Client, trigger core.Trigger) error {
	format := c.String(cmdutil.FlagOutput)
	f := &runFollower{s: s, trigger: trigger, w: env.Stdout, format: lineFormat(env), begun: time.Now()}
	if format != output.FormatTable {
		f.w = io.Discard
	}
	ctx, cancel := cmdutil.ForContext(c)
	defer cancel()
	outcomes, open, err := watchAll(ctx, env, c, f)
	switch {
	case err != nil:
		return fmt.Errorf("cannot follow run %s: %w", trigger, err)
	case open != nil && c.Err() != nil:
		return fmt.Errorf("the command was interrupted before run %s ended: %w; check the run with \"belfry runs %s\"", open.trigger, c.Err(), output.ShellWord(trigger.Job))
	case open != nil:
		if format != output.FormatTable && open.run != nil {
			if err := env.Print(c, open.run, nil); err != nil {
				return err
			}
		}
		return fmt.Errorf("the command stopped waiting because the \"--for\" time limit expired: %w; check the run with \"belfry runs %s\"", cmdutil.ErrRunUnfinished, output.ShellWord(trigger.Job))
	case format != output.FormatTable:
		var result any = outcomes[0]
		if f.pods != nil {
			result = outcomes
		}
		if err := env.Print(c, result, nil); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(outcomes, func(o *core.Outcome) bool { return o.Kind != core.Succeeded }) {
		return errors.Join(cmdutil.ErrRunFailed, cmdutil.ErrReported)
	}
	return nil
}

// watch polls the run until it has an outcome or ctx ends. It keeps polling while the backend is
// unreachable.
func watch(ctx context.Context, env *cmdutil.Env, c *cli.Context, f *runFollower) error {
	unreachable := false
	for polls := 0; ctx.Err() == nil; polls++ {
		begin := time.Now()
		err := f.poll(ctx, c)
		switch {
		case ctx.Err() != nil && f.outcome == nil:
			return nil
		case errors.Is(err, core.ErrNotFound), errors.Is(err, core.ErrRefused), errors.Is(err, core.ErrFormat):
			return err
		case err != nil && !unreachable:
			env.PrintError([]string{"job", "run"}, fmt.Errorf("cannot read the run's status: %w; this command will retry, and the run itself is not affected", err))
		case err == nil && unreachable:
			env.PrintError([]string{"job", "run"}, errors.New("the backend is reachable again"))
		}
		if unreachable = err != nil; f.outcome != nil {
			return nil
		}
		wait := ctxtime.Delay(firstPollInterval, cmdutil.MinPollInterval, polls)
		ctxtime.Sleep(ctx, min(max(wait, cmdutil.PollCostFactor*time.Since(begin)), cmdutil.MaxPollInterval))
	}
	return nil
}

// poll reads the run once and prints any changes.
func (f *runFollower) poll(ctx context.Context, c *cli.Context) error {
	ctx, cancel := cmdutil.PollContext(ctx, c)
	defer cancel()
	status, err := f.s.Inspect(ctx, f.trigger.Job)
	if err != nil && !errors.Is(err, core.ErrNotFound) {
		return err
	}
	f.notePods(&status)
	for i := range status.Pending {
		if r := &status.Pending[i]; r.Fire.Equal(f.trigger.Fire) {
			f.run = r
			return f.printRun(ctx, &status)
		}
	}
	if f.pods != nil {
		if err := f.pods.readIncidents(ctx, f.s); err != nil {
			return err
		}
	}
	for i := range status.Recent {
		if o := &status.Recent[i]; o.Fire.Equal(f.trigger.Fire) {
			f.printOutcome(o)
			return nil
		}
	}
	return f.searchIncidents(ctx, err)
}

// searchIncidents looks for the outcome in the incident log, which holds unsuccessful outcomes even
// for deleted jobs. gone is non-nil if the job was deleted.
func (f *runFollower) searchIncidents(ctx context.Context, gone error) error {
	for o, err := range f.s.Outcomes(ctx, core.OutcomeQuery{Since: explain.EarliestEnd(f.trigger.Fire)}) {
		if err != nil {
			return err
		}
		if o.Trigger.String() == f.trigger.String() {
			f.printOutcome(&o)
			return nil
		}
	}
	if gone != nil {
		return fmt.Errorf("the job was deleted, so the outcome of its run is unknown: %w", gone)
	}
	f.printSuccess()
	return nil
}

// printSuccess reports a run that has ended and left no incident.
func (f *runFollower) printSuccess() {
	fmt.Fprintln(f.w, "succeeded; the details have left the job's history; increase --keep to retain more outcomes")
	f.outcome = &core.Outcome{Trigger: f.trigger, Count: 1, Kind: core.Succeeded, Cause: core.CauseManual}
}

// printRun prints the changes to a run that has not ended.
func (f *runFollower) printRun(ctx context.Context, status *core.JobStatus) error {
	now, err := f.s.Now(ctx)
	if err != nil {
		return err
	}
	for i := range f.run.Attempts {
		a := explain.AttemptOf(&f.run.Attempts[i])
		f.printAttempt(&a, now)
	}
	switch {
	case f.run.State == core.RunStarted || f.run.State == core.RunClaimed:
		if f.running != f.run.Attempt {
			fmt.Fprintf(f.w, "attempt %d is running on %s\n", f.run.Attempt, output.Cell(cmp.Or(f.run.Pod, f.run.Session)))
		}
		f.running, f.reason = f.run.Attempt, ""
		return f.printOutput(ctx)
	case f.run.Attempt > f.printed+1: // the run has no details of its earlier attempts
		a := explain.Attempt{Number: f.run.Attempt - 1, Retry: f.run.At}
		f.printed = a.Number
		fmt.Fprintf(f.w, "attempt %d did not succeed\n%s\n", a.Number, a.Next(now))
	case !f.run.At.After(now) && time.Since(f.begun) > waitReasonDelay:
		pods, err := f.s.Pods(ctx)
		if err != nil {
			return err
		}
		if reason := why.Waiting(status, f.run, pods, now); reason != f.reason {
			f.reason = reason
			fmt.Fprintln(f.w, "waits:", output.Cell(reason))
		}
	}
	return nil
}

// printOutput prints the output that the attempt has written since the previous poll.
func (f *runFollower) printOutput(ctx context.Context) error {
	if f.w == io.Discard {
		return nil
	}
	if f.live.screen == nil || f.live.attempt != f.run.Attempt {
		f.live = newLiveOutput(f.run.Attempt, f.format)
	}
	o, err := f.s.Output(ctx, f.run.Run)
	if err != nil {
		return err
	}
	f.printLines(f.live.next(o, time.Now()))
	return nil
}

func (f *runFollower) printLines(lines []string) {
	for _, line := range lines {
		fmt.Fprintln(f.w, "  "+line)
	}
}

func (f *runFollower) printOutcome(o *core.Outcome) {
	list := jobtext.AttemptsOf(o)
	for i := range list {
		f.printAttempt(&list[i], o.Ended)
	}
	if len(list) == 0 { // the run was cancelled before its first attempt
		fmt.Fprintln(f.w, output.Cell(jobtext.OutcomeText(o)))
	}
	f.outcome = o
}

// printAttempt prints the result of an attempt, unless it has already been printed.
func (f *runFollower) printAttempt(a *explain.Attempt, now time.Time) {
	if a.Number <= f.printed {
		return
	}
	f.printed = a.Number
	fmt.Fprintf(f.w, "attempt %d %s\n", a.Number, output.Cell(a.String()))
	if f.live.attempt == a.Number && f.live.wrote > 0 {
		f.printLines(f.live.finish(a.Output, a.Wrote))
	} else {
		if cut := a.CutNote(); cut != "" {
			f.printLines([]string{"... " + cut})
		}
		f.printLines(linesOf(a.Tail(), f.format))
	}
	if !a.Retry.IsZero() {
		fmt.Fprintln(f.w, a.Next(now))
	}
}
