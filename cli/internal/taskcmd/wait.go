package taskcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/termtext"
)

func waitCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "wait",
		Usage:     "wait for the outcome of a task",
		ArgsUsage: "TASK",
		Description: `The command waits through all retries, and then prints the outcome and the output of the last attempt.
The exit code is 0 if the task succeeded, 4 if it did not, and 5 if it outlasted --for.

  belfry task wait 'email~welcome-42' --for 5m`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.DurationFlag{Name: "for", Usage: "maximum `DURATION` to wait for the outcome; by default there is no limit"},
		),
		Action: env.Action(runWait),
	}
}

func runWait(env *cmdutil.Env, c *cli.Context) error {
	if err := checkFor(c); err != nil {
		return err
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		return awaitOutcome(ctx, env, c, s, c.Args().First())
	})
}

func checkFor(c *cli.Context) error {
	if limit := c.Duration("for"); c.IsSet("for") && limit <= 0 {
		return cmdutil.Usagef("--for: %v is not a positive duration; use a value such as 5m, or omit the flag", limit)
	}
	return nil
}

// awaitOutcome waits for the outcome of a task and prints it.
func awaitOutcome(ctx context.Context, env *cmdutil.Env, c *cli.Context, s client.Client, id string) error {
	if limit := c.Duration("for"); limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, cmdutil.ErrRunUnfinished)
		defer cancel()
	}
	o, err := s.WaitTask(ctx, id)
	switch {
	case err != nil && errors.Is(context.Cause(ctx), cmdutil.ErrRunUnfinished):
		return fmt.Errorf("the \"--for\" time limit expired: %w; to keep waiting, run belfry task wait %s", cmdutil.ErrRunUnfinished, output.ShellWord(id))
	case errors.Is(err, core.ErrNotFound):
		return withListHint(err)
	case err != nil:
		return err
	}
	if err := env.Print(c, o, func(w io.Writer) { writeOutcome(w, id, &o, output.LineFormat(env.Stdout, env.LookupEnv)) }); err != nil {
		return err
	}
	if o.Kind != core.Succeeded {
		return errors.Join(cmdutil.ErrRunFailed, cmdutil.ErrReported)
	}
	return nil
}

func writeOutcome(w io.Writer, id string, o *core.Outcome, format termtext.Format) {
	attempts := jobtext.AttemptsOf(o)
	if len(attempts) == 0 || o.Started.IsZero() { // for example, the task was cancelled or reached its deadline while it waited
		fmt.Fprintln(w, output.Cell(id), output.Cell(jobtext.OutcomeText(o)))
		return
	}
	last := &attempts[len(attempts)-1]
	fmt.Fprintf(w, "%s: attempt %d %s\n", output.Cell(id), last.Number, output.Cell(last.String()))
	for _, line := range last.Details(explain.AllLines, format) {
		fmt.Fprintln(w, "  "+line)
	}
}
