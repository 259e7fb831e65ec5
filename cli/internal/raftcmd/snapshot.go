package raftcmd

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
)

func snapshotCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "snapshot",
		Usage:     "save a backup of the Raft cluster's data to a file",
		ArgsUsage: "FILE",
		Description: `Saves a consistent snapshot of all jobs, including their state and history. The pods keep running.
FILE is replaced only when the snapshot is complete. Use - for standard output. To restore the
snapshot, use belfry raft recover --snapshot.

  belfry raft snapshot /backup/belfry.snapshot
  belfry raft snapshot - | gzip > belfry.snapshot.gz`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: cmdutil.FlagBackend, Usage: "`URL` of the backend, such as redis://host:6379/0, etcd://host:2379 or raft://a:7000,b:7000 [$" + cmdutil.EnvBackend + "]"},
			&cli.DurationFlag{Name: cmdutil.FlagWait, Value: 10 * time.Minute, Usage: "maximum `DURATION` to wait for the snapshot"},
			cmdutil.OutputFlag(),
		},
		Action: env.Action(runSnapshot),
	}
}

// A savedSnapshot is the output of "belfry raft snapshot".
type savedSnapshot struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
}

func runSnapshot(env *cmdutil.Env, c *cli.Context) error {
	name := c.Args().First()
	if name == "-" && output.IsTerminal(env.Stdout) {
		return cmdutil.Usagef("cannot write a binary snapshot to a terminal; give a file name, or redirect standard output")
	}
	return withCluster(env, c, func(ctx context.Context, r Cluster) error {
		if name == "-" {
			out := bufio.NewWriterSize(env.Stdout, 64<<10)
			if err := r.SaveSnapshot(ctx, out); err != nil {
				return err
			}
			return output.WrapWriteError(out.Flush())
		}
		size, err := cmdutil.SaveFile(name, func(w io.Writer) error { return r.SaveSnapshot(ctx, w) })
		if err != nil {
			return err
		}
		result := &savedSnapshot{File: name, Bytes: size}
		return env.Print(c, result, func(w io.Writer) { output.Row(w, "saved", name, fmt.Sprintf("%d bytes", size)) })
	})
}
