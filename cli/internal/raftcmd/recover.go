package raftcmd

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
)

func recoverCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "recover",
		Usage:     "create a single-node cluster from the data directory of a stopped member",
		ArgsUsage: "DIR",
		Description: `Use this command after a permanent loss of quorum, or to restore a backup. The command turns the
data directory DIR into a single-node cluster and starts a new epoch. Stop the pod that uses DIR
first.

Choose the member with the most recent log. Entries that never reached this member are lost, and the
other members must be restarted with empty directories. Pods that kept running claim nothing until
you run belfry adopt or start a pod with --on-rollback adopt.

With --snapshot, DIR must be empty or new, and is initialized from a file saved by belfry raft
snapshot.

The command asks for confirmation unless you add --yes.

  belfry raft recover /var/lib/belfry/raft --addr 10.0.0.1:7000
  belfry raft recover /var/lib/belfry/raft --snapshot belfry.snapshot --addr 10.0.0.1:7000 --yes`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "snapshot", Usage: "restore from a snapshot `FILE` saved by \"belfry raft snapshot\""},
			&cli.StringFlag{Name: "addr", Usage: "`HOST:PORT` address that other members will use to reach the recovered member"},
			cmdutil.YesFlag(),
			cmdutil.OutputFlag(),
		},
		Action: env.Action(runRecover),
	}
}

func runRecover(env *cmdutil.Env, c *cli.Context) error {
	if _, err := cmdutil.OutputFormat(c); err != nil {
		return err
	}
	dir, options := c.Args().First(), raft.RecoverOptions{Addr: c.String("addr"), Snapshot: c.String("snapshot")}
	if options.Addr == "" {
		return cmdutil.Usagef("--addr is missing; give the HOST:PORT at which other members will reach the recovered member")
	}
	if !c.Bool("yes") {
		question := dir + " will become a single-node cluster. Entries that never reached this member will be lost, and the other members must be restarted with empty directories. Continue?"
		if options.Snapshot != "" {
			question = fmt.Sprintf("%s will become a single-node cluster with the data in %s. Changes made after that snapshot will be lost. Continue?", dir, options.Snapshot)
		}
		if err := env.Confirm(c.Context, question, "add --yes to confirm"); err != nil {
			return err
		}
	}
	report, err := raft.Recover(dir, options)
	if err != nil {
		return err
	}
	if report.Dropped == nil {
		report.Dropped = []string{} // encode an empty list as [] and not as null
	}
	return env.Print(c, &report, func(w io.Writer) { writeRecovered(w, dir, &report) })
}

func writeRecovered(w io.Writer, dir string, r *raft.RecoverReport) {
	output.Row(w, "recovered", dir)
	output.Row(w, "member", r.ID+" at "+r.Addr)
	output.Row(w, "cluster", r.Cluster)
	output.Row(w, "epoch", r.Epoch)
	output.Row(w, "records", fmt.Sprintf("%d, as of entry %d", r.Records, r.Index))
	for _, m := range r.Dropped {
		output.Row(w, "dropped", m)
	}
	fmt.Fprintln(w, "\nStart this member's pod with --on-rollback adopt. Move the other members' directories aside, and then start their pods.")
}
