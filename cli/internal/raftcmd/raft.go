package raftcmd

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// New returns the "raft" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "raft",
		Usage: "inspect and administer a Raft cluster",
		Description: `These commands apply to the embedded Raft backend, in which the pods store the jobs themselves. Set
--backend to the address of one or more members, as in raft://a:7000,b:7000. --backend raft selects
the local cluster on this machine.

MEMBER is a member's ID, a unique prefix of its ID, or its address.`,
		Subcommands: []*cli.Command{
			membersCommand(env), leaderCommand(env), transferCommand(env), removeCommand(env), verifyCommand(env),
			snapshotCommand(env), recoverCommand(env),
		},
	}
}

// Cluster is the subset of the Raft store's methods that the raft commands use.
type Cluster interface {
	Status(ctx context.Context) (raft.Status, error)
	Transfer(ctx context.Context, id string) error
	Remove(ctx context.Context, id string) error
	Verify(ctx context.Context) ([]raft.Digest, error)
	SaveSnapshot(ctx context.Context, to io.Writer) error
}

// connectTimeout limits the time to connect, even if --wait allows more for the whole command.
const connectTimeout = 10 * time.Second

// withCluster connects to the Raft cluster of --backend and calls act, with --wait as the overall
// timeout.
func withCluster(env *cmdutil.Env, c *cli.Context, act func(ctx context.Context, r Cluster) error) error {
	if _, err := cmdutil.OutputFormat(c); err != nil {
		return err
	}
	url, err := env.BackendURL(c)
	if err != nil {
		return err
	}
	if !cmdutil.IsRaft(url) {
		return notRaft(url)
	}
	ctx, cancel := cmdutil.WaitContext(c)
	defer cancel()
	store, err := openWithTimeout(ctx, env, url)
	if err != nil {
		return err
	}
	defer store.Close() //nolint:errcheck // no writes are pending
	r, ok := store.(Cluster)
	if !ok {
		return notRaft(url)
	}
	return act(ctx, r)
}

func openWithTimeout(ctx context.Context, env *cmdutil.Env, url string) (core.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	return env.OpenAsClient(ctx, url)
}

func notRaft(url string) error {
	return cmdutil.Usagef("--backend: %s is not a Raft cluster; use a URL such as raft://a:7000,b:7000, or \"raft\" for the local cluster", backend.Redact(url))
}

// findMember returns the member whose ID, address or unique ID prefix is name.
func findMember(status *raft.Status, name string) (raft.Member, error) {
	var found []raft.Member
	for _, m := range status.Members {
		if m.ID == name || m.Addr == name {
			return m, nil
		}
		if name != "" && strings.HasPrefix(m.ID, name) {
			found = append(found, m)
		}
	}
	switch len(found) {
	case 0:
		return raft.Member{}, fmt.Errorf("member %q: %w; use \"belfry raft members\" to list the members", name, core.ErrNotFound)
	case 1:
		return found[0], nil
	}
	ids := make([]string, len(found))
	for i, m := range found {
		ids[i] = m.ID
	}
	return raft.Member{}, cmdutil.Usagef("the prefix %q matches %d member IDs (%s); use a longer prefix", name, len(found), strings.Join(ids, ", "))
}

// leaderOf returns the leader and reports whether there is one.
func leaderOf(status *raft.Status) (raft.Member, bool) {
	for _, m := range status.Members {
		if status.Leader != "" && m.ID == status.Leader {
			return m, true
		}
	}
	return raft.Member{}, false
}

// voters returns the number of voters, the quorum size, and the number of voters known to be
// reachable.
func voters(status *raft.Status) (all, needed, reachable int) {
	for _, m := range status.Members {
		if m.Voter {
			all++
			if m.Silent == 0 && m.Stalled == 0 && !m.Unknown {
				reachable++
			}
		}
	}
	return all, all/2 + 1, reachable
}
