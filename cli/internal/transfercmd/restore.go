package transfercmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/transfer"
)

// Values of --missed.
const (
	missedSkip    = "skip"
	missedMisfire = "misfire"
)

// NewRestore returns the "restore" command.
func NewRestore(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "restore",
		Usage:     "load a backup into a backend",
		ArgsUsage: "FILE",
		Description: `Verifies the whole file first. A truncated or corrupt file changes nothing. Use "-" to read standard
input, which is copied to a temporary file. If the command is interrupted, run it again.

Stop the pods of the backend that the backup came from, or the jobs will run in both. Pods of the new
backend may already be running; start them with --standby, so that their jobs wait for the restore.

Fire times between the backup and the restore may have run already, so they are skipped and listed.
That includes at-most-once tasks. With --missed misfire, each job's misfire policy decides instead.
Other tasks, retries and downstream runs that were waiting during the backup run again in either case.

  belfry restore belfry.backup --dry-run
  belfry restore belfry.backup --backend redis://localhost:6379/0
  belfry restore belfry.backup --merge --missed misfire`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.StringFlag{Name: "missed", Value: missedSkip, Usage: "`ACTION` for the fire times that have passed since the backup: \"skip\", or \"misfire\" to apply each job's misfire policy"},
			&cli.BoolFlag{Name: "merge", Usage: "allow a backend that already has jobs; those jobs stay unchanged, and the missing jobs are added, but no holds, cordons or tokens"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only verify the file; needs no backend"},
			cmdutil.ActorFlag(),
		),
		Action: env.Action(runRestore),
	}
}

func runRestore(env *cmdutil.Env, c *cli.Context) error {
	missed := c.String("missed")
	if missed != missedSkip && missed != missedMisfire {
		return cmdutil.Usagef("--missed: unknown action %q; use %s or %s", missed, missedSkip, missedMisfire)
	}
	file, err := openBackup(env, c.Args().First())
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // the file is only read
	if c.Bool("dry-run") {
		info, err := transfer.Verify(c.Context, file)
		if err != nil {
			return err
		}
		return env.Print(c, &info, func(w io.Writer) { fmt.Fprintf(w, "the file is intact and holds %s\n", describe(&info)) })
	}
	store, err := openBackend(env, c)
	if err != nil {
		return err
	}
	defer store.Close() //nolint:errcheck // every write has been acknowledged
	var progress *cmdutil.Progress
	result, err := transfer.Restore(env.WithActor(c.Context, c), store, file, transfer.RestoreOptions{
		Merge: c.Bool("merge"), RunMissed: missed == missedMisfire,
		Progress: func(_, total int) {
			if progress == nil {
				progress = env.NewProgress("restored", total)
			}
			progress.Add(1)
		},
	})
	if progress != nil {
		if progress.Clear(); err != nil {
			err = fmt.Errorf("%w\nthe restore is unfinished; run the same command again", err)
		}
	}
	if err != nil {
		return err
	}
	warnOfHolds(env, c, store)
	if result.TokenWarning != "" {
		output.Warnings(env.Stderr, result.TokenWarning)
	}
	return env.Print(c, &result, func(w io.Writer) {
		printRestored(w, &result)
		if c.Bool("merge") && result.Kept > 0 {
			fmt.Fprintln(w, "the kept jobs were not checked for missed fire times; see belfry runs JOB")
		}
	})
}

func describe(info *transfer.Info) string {
	return output.Plural(info.Jobs, "job") + " as of " + info.Time.UTC().Format(time.RFC3339)
}

// openBackup opens the named backup so that it can be read twice. It copies standard input or a pipe
// to a temporary file that has no name.
func openBackup(env *cmdutil.Env, name string) (*os.File, error) {
	in := env.Stdin
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, cmdutil.Usagef("%w; use a file that belfry backup has written", err)
		}
		info, err := f.Stat()
		if err == nil && info.Mode().IsRegular() {
			return f, nil
		}
		defer f.Close() //nolint:errcheck // the file is only read
		if err == nil && info.IsDir() {
			return nil, cmdutil.Usagef("%s is a directory; use a file that belfry backup has written", name)
		}
		in = f
	} else if output.IsTerminal(in) {
		return nil, cmdutil.Usagef("cannot read a binary backup from a terminal; give a file name, or redirect standard input")
	}
	f, err := os.CreateTemp("", "belfry-restore-*")
	if err != nil {
		return nil, fmt.Errorf("%w; set TMPDIR to a writable directory, or give a file name", err)
	}
	_ = os.Remove(f.Name()) // the open file stays readable
	if _, err = io.Copy(f, in); err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("copy %s to a temporary file: %w", cmdutil.DisplayName(name), err), f.Close())
	}
	return f, nil
}
