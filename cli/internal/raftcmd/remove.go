package raftcmd

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
)

func removeCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "remove",
		Usage:     "remove a permanently lost member from the Raft cluster",
		ArgsUsage: "MEMBER",
		Description: `Use this command for a member that will not return but still counts as a voter. The leader removes
an unreachable member after dead_after (default 1m), but it removes a voter only if at least three
members remain that are eligible to vote. A cluster of three therefore keeps a dead voter until you
remove it. That includes a member that has stopped gracefully, if it has leave=false or its URL
lists it among three or more hosts.

If the member is reachable, the command asks for confirmation, because the member rejoins as long as
its pod is running.

  belfry raft remove 3f9c
  belfry raft remove 10.0.0.3:7000 --yes`,
		Flags:  cmdutil.WithGlobalFlags(cmdutil.YesFlag()),
		Action: env.Action(runRemove),
	}
}

func runRemove(env *cmdutil.Env, c *cli.Context) error {
	return withCluster(env, c, func(ctx context.Context, r Cluster) error {
		status, err := r.Status(ctx)
		if err != nil {
			return err
		}
		m, err := findMember(&status, c.Args().First())
		if err != nil {
			return err
		}
		if m.Silent == 0 && !c.Bool("yes") {
			state := "is reachable"
			if m.Unknown {
				state = "may be reachable"
			}
			question := fmt.Sprintf("Member %s at %s %s, so it would rejoin. To remove it permanently, stop its pod. Remove it anyway?", m.ID, m.Addr, state)
			if err := env.Confirm(c.Context, question, "add --yes to confirm"); err != nil { // the prompt is not limited by --wait
				return err
			}
			var cancel context.CancelFunc
			ctx, cancel = cmdutil.WaitContext(c)
			defer cancel()
		}
		if err := r.Remove(ctx, m.ID); err != nil {
			return err
		}
		result := &removal{ID: m.ID, Addr: m.Addr, Change: "removed"}
		return env.Print(c, result, func(w io.Writer) { output.Row(w, result.Change, result.ID, result.Addr) })
	})
}

// A removal is the output of "belfry raft remove".
type removal struct {
	ID     string `json:"id"`
	Addr   string `json:"addr"`
	Change string `json:"change"`
}
