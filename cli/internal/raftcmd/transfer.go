package raftcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

func transferCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "transfer",
		Usage:     "transfer Raft leadership to another member",
		ArgsUsage: "[MEMBER]",
		Description: `Use this command before maintenance on the leader's machine. A pod that is stopped transfers
leadership automatically. Without MEMBER, the leader chooses the voter with the most recent log.

  belfry raft transfer
  belfry raft transfer 10.0.0.2:7000`,
		Flags:  cmdutil.GlobalFlags(),
		Action: env.Action(runTransfer),
	}
}

func runTransfer(env *cmdutil.Env, c *cli.Context) error {
	name := ""
	if c.Args().Present() {
		args, err := cmdutil.Arguments(c, "MEMBER")
		if err != nil {
			return err
		}
		name = args[0]
	}
	return withCluster(env, c, func(ctx context.Context, r Cluster) error {
		before, err := r.Status(ctx)
		if err != nil {
			return err
		}
		id, err := successor(&before, name)
		if err != nil {
			return err
		}
		if id == before.Leader && id != "" {
			m, _ := leaderOf(&before)
			return printLeader(env, c, &leaderInfo{ID: m.ID, Addr: m.Addr, Term: before.Term, Before: m.ID})
		}
		if err := r.Transfer(ctx, id); err != nil {
			return err
		}
		after, err := awaitLeader(ctx, r, before.Leader)
		if err != nil {
			return fmt.Errorf("leadership was transferred, but the new leader could not be determined: %w", err)
		}
		after.Before = before.Leader
		return printLeader(env, c, after)
	})
}

// successor returns the ID of the member that should become leader, or "" to let the leader choose.
func successor(status *raft.Status, name string) (string, error) {
	if name == "" {
		all, _, _ := voters(status)
		if all < 2 {
			return "", errors.New("there is no other voter that could become leader; start more pods")
		}
		return "", nil
	}
	m, err := findMember(status, name)
	switch {
	case err != nil:
		return "", err
	case !m.Voter:
		return "", fmt.Errorf("member %s at %s is not a voter, so it cannot become leader; use \"belfry raft members\" to list the voters", m.ID, m.Addr)
	}
	return m.ID, nil
}

// awaitLeader waits until a member other than before is the leader.
func awaitLeader(ctx context.Context, r Cluster, before string) (*leaderInfo, error) {
	for {
		status, err := r.Status(ctx)
		if err == nil {
			if m, ok := leaderOf(&status); ok && m.ID != before {
				return &leaderInfo{ID: m.ID, Addr: m.Addr, Term: status.Term}, nil
			}
		}
		if !ctxtime.Sleep(ctx, 100*time.Millisecond) {
			return nil, errors.Join(ctx.Err(), err)
		}
	}
}
