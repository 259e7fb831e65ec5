package raftcmd

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/explain"
)

func membersCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "members",
		Usage: "list the members of the Raft cluster",
		Description: `ROLE is leader, voter or non-voter. Non-voters replicate all data but do not count towards the
quorum. BEHIND is the number of committed log entries that the member has not yet applied. SKEW is
the offset of the member's clock from the leader's clock.

STATE is "answers" if the leader can reach the member. Otherwise STATE is "silent for", followed by
the time since the last contact. STATE is "unknown" if no leader could be queried. It is "stalled
for" if the member is reachable but accepts no log entries, as while it installs a large snapshot.

The exit code is 1 if there is no leader, or if the voters in the state "answers" do not form a
quorum.

  belfry raft members
  belfry raft members --backend raft://a:7000,b:7000 --output json`,
		Flags: cmdutil.GlobalFlags(),
		Action: func(c *cli.Context) error {
			return withCluster(env, c, func(ctx context.Context, r Cluster) error {
				status, err := r.Status(ctx)
				if err != nil {
					return err
				}
				list := listMembers(&status)
				return env.PrintCheck(c, list, list.table, list.Leader == "" || list.Answering < list.Needed)
			})
		},
	}
}

// A memberList is the output of "belfry raft members".
type memberList struct {
	Cluster   string       `json:"cluster"`
	Leader    string       `json:"leader"` // ID of the leader; empty if none is known
	Term      uint64       `json:"term"`
	Commit    uint64       `json:"commit"` // index of the latest committed entry
	Epoch     string       `json:"epoch"`
	Records   int          `json:"records"`
	LogSize   int64        `json:"log_size"`  // bytes logged since the latest snapshot
	Voters    int          `json:"voters"`    // number of voters
	Needed    int          `json:"needed"`    // quorum size
	Answering int          `json:"answering"` // number of voters known to be reachable and not stalled
	Unknown   int          `json:"unknown"`   // number of voters whose reachability is unknown
	Members   []memberLine `json:"members"`
}

type memberLine struct {
	ID      string `json:"id"`
	Addr    string `json:"addr"`
	Role    string `json:"role"`              // leader, voter, non-voter
	Applied uint64 `json:"applied,omitempty"` // index of the last applied entry; 0 if unknown
	Skew    string `json:"skew"`              // the member's clock minus the leader's clock
	output.SkewMS
	Silent  string `json:"silent,omitempty"`  // time since the leader last heard from the member
	Stalled string `json:"stalled,omitempty"` // time for which a reachable member has accepted no log entries
	Unknown bool   `json:"unknown,omitempty"` // reachability is unknown, because no leader could be queried
}

func listMembers(status *raft.Status) *memberList {
	list := &memberList{
		Cluster: status.Cluster, Leader: status.Leader, Term: status.Term, Commit: status.Commit, Epoch: status.Epoch,
		Records: status.Records, LogSize: status.LogSize, Members: []memberLine{},
	}
	list.Voters, list.Needed, list.Answering = voters(status)
	for _, m := range status.Members {
		line := memberLine{ID: m.ID, Addr: m.Addr, Role: Role(m, status.Leader), Applied: m.Applied, Skew: m.Skew.Round(time.Millisecond).String(), SkewMS: output.SkewMS{Skew: output.Milliseconds(m.Skew)}, Unknown: m.Unknown}
		if m.Silent > 0 {
			line.Silent = explain.Round(m.Silent).String()
		}
		if m.Stalled > 0 {
			line.Stalled = explain.Round(m.Stalled).String()
		}
		if m.Voter && m.Unknown {
			list.Unknown++
		}
		list.Members = append(list.Members, line)
	}
	return list
}

// Role returns "leader", "voter" or "non-voter" for m, given the ID of the leader.
func Role(m raft.Member, leader string) string {
	switch {
	case m.ID == leader:
		return "leader"
	case m.Voter:
		return "voter"
	}
	return "non-voter"
}

func (l *memberList) table(w io.Writer) {
	output.Row(w, "ID", "ADDRESS", "ROLE", "BEHIND", "SKEW", "STATE")
	for _, m := range l.Members {
		behind, state := "-", "answers"
		if m.Applied > 0 {
			behind = strconv.FormatUint(l.Commit-min(l.Commit, m.Applied), 10)
		}
		switch {
		case m.Silent != "":
			state = "silent for " + m.Silent
		case m.Stalled != "":
			state = "stalled for " + m.Stalled
		case m.Unknown:
			state = "unknown"
		}
		output.Row(w, m.ID, m.Addr, m.Role, behind, m.Skew, state)
	}
	term := "no leader is known"
	if l.Leader != "" {
		term = "term " + strconv.FormatUint(l.Term, 10)
	}
	fmt.Fprintf(w, "\ncluster %s, %s, entry %d, %s\n", output.Cell(l.Cluster), term, l.Commit, output.Plural(l.Records, "record"))
	fmt.Fprintln(w, l.quorum())
}

// quorum describes how close the cluster is to losing its quorum.
func (l *memberList) quorum() string {
	text := fmt.Sprintf("%d of %s reachable, quorum is %d", l.Answering, output.Plural(l.Voters, "voter"), l.Needed)
	switch spare := l.Answering - l.Needed; {
	case l.Unknown > 0 && l.Leader != "":
		return text + fmt.Sprintf("; %d unknown, because the leader could not be queried from here", l.Unknown)
	case l.Unknown > 0:
		return text + fmt.Sprintf("; %d unknown: writes are blocked until a leader is elected, so start more voters, including the member that stopped last; if they are permanently lost, see belfry raft recover --help", l.Unknown)
	case spare < 0:
		return text + ": writes are blocked until more voters return; if they are permanently lost, see belfry raft recover --help"
	case spare == 0 && l.Voters > 1:
		return text + ": one more failure will stop the cluster"
	}
	return text
}
