package transfercmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/transfer"
)

// NewBackup returns the "backup" command.
func NewBackup(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "backup",
		Usage:     "save all jobs, tasks, history and calendars to a file that any backend can restore",
		ArgsUsage: "FILE",
		Description: `Pods keep running during a backup. Each job is saved in a consistent state, but different jobs are
read at different times.

The file is compressed and has a checksum. It replaces FILE only when it is complete. It is not
encrypted, and it contains job payloads and run output. Use "-" to write to standard output.

  belfry backup belfry.backup
  belfry backup - --backend etcd | ssh archive 'cat > belfry.backup'`,
		Flags:  cmdutil.GlobalFlags(),
		Action: env.Action(runBackup),
	}
}

// A savedBackup is the output of "belfry backup".
type savedBackup struct {
	transfer.Info

	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
}

func runBackup(env *cmdutil.Env, c *cli.Context) error {
	result := &savedBackup{File: c.Args().First()}
	if result.File == "-" && output.IsTerminal(env.Stdout) {
		return cmdutil.Usagef("cannot write a binary backup to a terminal; give a file name, or redirect standard output")
	}
	store, err := openBackend(env, c)
	if err != nil {
		return err
	}
	defer store.Close() //nolint:errcheck // no writes are pending
	write := func(w io.Writer) (err error) {
		progress := env.NewProgress("saved", 0)
		defer progress.Clear()
		result.Info, err = transfer.Backup(c.Context, store, w, transfer.BackupOptions{Progress: func(int) { progress.Add(1) }})
		return err
	}
	if result.File == "-" {
		return write(env.Stdout)
	}
	if result.Bytes, err = cmdutil.SaveFile(result.File, write); err != nil {
		return err
	}
	return env.Print(c, result, func(w io.Writer) {
		fmt.Fprintf(w, "saved %s to %s (%d bytes)\n", output.Plural(result.Jobs, "job"), output.Cell(result.File), result.Bytes)
	})
}

// openBackend opens the store that --backend selects.
func openBackend(env *cmdutil.Env, c *cli.Context) (core.Store, error) {
	url, err := env.BackendURL(c)
	if err != nil {
		return nil, err
	}
	return open(env, c, cmdutil.FlagBackend, url)
}

// open opens the store at url, which is the value of the named flag.
func open(env *cmdutil.Env, c *cli.Context, flag, url string) (core.Store, error) {
	if _, err := cmdutil.OutputFormat(c); err != nil {
		return nil, err
	}
	if cmdutil.IsMemory(url) {
		return nil, cmdutil.Usagef("--%s: the memory backend is private to one process, so this command cannot reach its data; use another backend", flag)
	}
	ctx, cancel := cmdutil.WaitContext(c)
	defer cancel()
	store, err := env.OpenAsClient(ctx, url)
	if u, ok := errors.AsType[*cmdutil.UnreachableError](err); ok && flag != cmdutil.FlagBackend {
		u.Setting = "--" + flag
	}
	return store, err
}
