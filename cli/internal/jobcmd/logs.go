package jobcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/termtext"
)

func logsCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "logs",
		Usage:     "show the output of a running or finished run",
		ArgsUsage: "ID",
		Description: `Shows the output of the job's current run. If the job is not running, it shows the output of the
most recent run. --run selects another run by its fire time, as shown by belfry job get.

The last 4 KiB of output are available once a run has lasted two seconds. The last 16 KiB are
available after it has ended. A note on standard error says if the output is cut.

Output appears as a terminal would show it, so a progress bar takes one line. Colors are kept on a
terminal unless NO_COLOR is set.

--full prints the whole output of one attempt from the archive (see belfry pod --archive). A pipe or
file receives it byte for byte. If a part of the output is missing, the command prints the rest and
exits with code 1. If the log is on another machine's disk, the error names that machine and links to
its dashboard.

--follow prints each attempt and its output until the run ends. If the job is not running but a run is
waiting to start, --follow waits for that run. It has the same exit codes as belfry job run --follow,
also for a run that has already ended.

  belfry job logs backup
  belfry job logs backup --follow
  belfry job logs backup --full --attempt 1
  belfry job logs backup --run 2026-01-02T03:00:00Z`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "keep printing output until the run ends"},
			&cli.DurationFlag{Name: "for", Usage: "maximum `DURATION` to keep printing output; requires --follow"},
			&cli.StringFlag{Name: "run", Usage: "show the run that was scheduled for `TIME`; by default, the latest run is shown"},
			&cli.BoolFlag{Name: "full", Usage: "print the whole output from the archive"},
			&cli.IntFlag{Name: "attempt", Usage: "with --full, show the attempt with this `NUMBER`; by default, the latest attempt is shown"},
			cmdutil.ArchiveFlag(),
		),
		Action: env.Action(runLogs),
	}
}

func runLogs(env *cmdutil.Env, c *cli.Context) error {
	if c.IsSet("for") && (!c.Bool("follow") || c.Duration("for") <= 0) {
		return cmdutil.Usagef("--for requires --follow and a positive duration; for example, use \"--follow --for 30s\"")
	}
	var fire time.Time
	if text := c.String("run"); text != "" {
		var err error
		if fire, err = time.Parse(time.RFC3339Nano, text); err != nil {
			return cmdutil.Usagef("--run: %q is not a fire time; use an RFC 3339 timestamp such as 2026-01-02T15:04:05Z", text)
		}
	}
	switch full := c.Bool("full"); {
	case !full && (c.IsSet("attempt") || c.IsSet(cmdutil.FlagArchive)):
		return cmdutil.Usagef("--attempt and --archive require --full; add --full")
	case c.IsSet("attempt") && c.Int("attempt") < 1:
		return cmdutil.Usagef("--attempt: %d is not an attempt number; the first attempt is 1", c.Int("attempt"))
	case full && (c.Bool("follow") || c.String(cmdutil.FlagOutput) != output.FormatTable):
		return cmdutil.Usagef("--full prints the log as it is and cannot be combined with --follow or --output; remove one of the flags")
	case full:
		return env.WithArchive(c, func(ctx context.Context, s client.Client, r archive.Reader) error {
			return printFullLog(ctx, env, s, r, archive.LogQuery{Job: c.Args().First(), Fire: fire, Attempt: c.Int("attempt")})
		})
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		return printLog(ctx, env, c, s, core.Trigger{Job: c.Args().First(), Fire: fire})
	})
}

// printLog prints the output that the store has for a run, or follows the run.
func printLog(ctx context.Context, env *cmdutil.Env, c *cli.Context, s client.Client, asked core.Trigger) error {
	follow := c.Bool("follow")
	if follow && asked.Fire.IsZero() {
		job, err := s.Inspect(ctx, asked.Job)
		if err != nil {
			return cmdutil.WithNotFoundHint(err)
		}
		if len(job.Pending) > 0 && !slices.ContainsFunc(job.Pending, explain.HasBegun) {
			return followRun(env, c, s, job.Pending[0].Trigger)
		}
	}
	log, err := s.ReadLog(ctx, asked)
	switch {
	case errors.Is(err, explain.ErrNoRun) && !asked.Fire.IsZero():
		return fmt.Errorf("%w; use \"belfry runs %s\" to see the job's runs, or add --full to read an older run from the archive", err, output.ShellWord(asked.Job))
	case errors.Is(err, explain.ErrNoRun):
		return fmt.Errorf("%w; use \"belfry runs %s\" to see the job's runs", err, output.ShellWord(asked.Job))
	case err != nil:
		return cmdutil.WithNotFoundHint(err)
	case log.Live && follow:
		return followRun(env, c, s, log.Trigger)
	}
	if log.Cut != "" && c.String(cmdutil.FlagOutput) == output.FormatTable {
		defer fmt.Fprintf(env.Stderr, "note: %s; --full reads the whole output if the pod has an archive\n", log.Cut)
	}
	err = env.Print(c, log, func(out io.Writer) {
		for _, line := range linesOf(explain.Tail(log.Output, log.Wrote), lineFormat(env)) {
			fmt.Fprintln(out, line)
		}
	})
	if err == nil && follow && log.State != core.Succeeded.String() {
		return fmt.Errorf("%w: the outcome of %s is %s", cmdutil.ErrRunFailed, log.Trigger, log.State)
	}
	return err
}

// printFullLog prints the archived output of an attempt.
func printFullLog(ctx context.Context, env *cmdutil.Env, s client.Client, r archive.Reader, q archive.LogQuery) error {
	tail, err := s.ReadLog(ctx, core.Trigger{Job: q.Job, Fire: q.Fire})
	switch {
	case errors.Is(err, core.ErrNotFound): // the archive outlives the job and its history
		tail = &explain.RunLog{Attempt: -1}
	case err != nil:
		return err
	default:
		if q.Fire = tail.Fire; q.Attempt == 0 && (!tail.Live || tail.State == core.RunStarted.String()) {
			q.Attempt = tail.Attempt
		}
	}
	ended := q.Attempt == tail.Attempt && !tail.Live && tail.State != core.Lost.String()
	q.Pod = tail.PodOf(ctx, s.Inspect, q.Attempt)
	log, err := r.Log(ctx, q)
	for i := 0; i < 25 && ended && tail.Wrote > 0 && mayBeUploading(&log, err); i++ {
		ctxtime.Sleep(ctx, 200*time.Millisecond) // a pod uploads small logs up to two seconds after their outcomes
		log, err = r.Log(ctx, q)
	}
	switch {
	case err != nil && ended && tail.Cut == "" && tail.Wrote < 16_000: // the store has the whole output; a stored outcome may not record a cut
		return writeLog(env, func(yield func([]byte, error) bool) { yield([]byte(tail.Output), nil) })
	case errors.Is(err, archive.ErrNoArchive):
		return fmt.Errorf("%w; start the pods with --archive, or omit --full to see the end of the output", err)
	case err == archive.ErrNoLog: //nolint:errorlint // an error that wraps it has its own remedy
		return fmt.Errorf("%w: the attempt does not exist, printed nothing or ran without an archive, or its log has expired", err)
	case err != nil:
		return err
	}
	if err := writeLog(env, archive.Pages(ctx, r, &log)); err != nil {
		return err
	}
	if tail.Live && q.Attempt == tail.Attempt && len(log.Gaps) == 0 {
		fmt.Fprintln(env.Stderr, "note: the attempt is still running, so the log is incomplete")
	} else if notes := log.Notes(); len(notes) > 0 {
		return errors.New(strings.Join(notes, "\n"))
	}
	return nil
}

// mayBeUploading reports whether a later call of [archive.Reader.Log] can have a better result.
func mayBeUploading(log *archive.Log, err error) bool {
	if err == nil {
		return len(log.Notes()) > 0
	}
	return errors.Is(err, archive.ErrNoLog) && !errors.Is(err, archive.ErrElsewhere)
}

// writeLog writes a log to standard output. It renders the log for a terminal, and leaves it unchanged
// otherwise.
func writeLog(env *cmdutil.Env, pages iter.Seq2[[]byte, error]) error {
	out := bufio.NewWriter(env.Stdout) // Flush returns the error of any earlier write
	format := lineFormat(env)
	renderer := termtext.NewRenderer(func(row termtext.Line, wrapped bool) {
		fmt.Fprint(out, format(row))
		if !wrapped {
			fmt.Fprintln(out)
		}
	})
	var readErr error
	for page, err := range pages {
		if output.IsTerminal(env.Stdout) {
			renderer.Feed(page)
		} else {
			_, _ = out.Write(page)
		}
		readErr = err
		if readErr != nil || out.Flush() != nil {
			break
		}
	}
	renderer.Flush()
	writeErr := out.Flush()
	if readErr != nil {
		return readErr
	}
	return output.WrapWriteError(writeErr)
}

// lineFormat returns the format for a job's output on standard output.
func lineFormat(env *cmdutil.Env) termtext.Format {
	return output.LineFormat(env.Stdout, env.LookupEnv)
}
