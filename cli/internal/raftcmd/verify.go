package raftcmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
)

func verifyCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "verify",
		Usage: "check that all Raft members have the same data",
		Description: `Appends a marker entry to the Raft log. Each member hashes its data at that entry, and the command
compares the hashes. The pods keep running. The exit code is 1 if the hashes differ or a member
cannot be verified.

  belfry raft verify`,
		Flags: cmdutil.GlobalFlags(),
		Action: func(c *cli.Context) error {
			return withCluster(env, c, func(ctx context.Context, r Cluster) error {
				digests, err := r.Verify(ctx)
				if err != nil {
					return err
				}
				v := compareDigests(digests)
				return env.PrintCheck(c, v, v.table, !v.OK)
			})
		},
	}
}

// A verification is the output of "belfry raft verify".
type verification struct {
	OK      bool           `json:"ok"`
	Index   uint64         `json:"index"` // log index at which the members were compared
	Hash    string         `json:"hash"`  // most common hash at that index
	Members []memberDigest `json:"members"`
}

type memberDigest struct {
	ID     string `json:"id"`
	Addr   string `json:"addr"`
	Index  uint64 `json:"index"`
	Hash   string `json:"hash"`
	Result string `json:"result"` // same, differs, behind, no-answer
	Error  string `json:"error,omitempty"`
}

// Values of memberDigest.Result.
const (
	sameHash   = "same"
	otherHash  = "differs"
	behindHash = "behind"
	noHash     = "no-answer"
)

// compareDigests compares each member with the most common hash at the highest log index.
func compareDigests(digests []raft.Digest) *verification {
	v := &verification{Members: []memberDigest{}}
	for _, d := range digests {
		v.Index = max(v.Index, d.Index)
	}
	v.Hash = commonHash(digests, v.Index)
	v.OK = v.Index > 0
	for _, d := range digests {
		m := memberDigest{ID: d.ID, Addr: d.Addr, Index: d.Index, Hash: d.Hash, Error: d.Error, Result: sameHash}
		switch {
		case d.Index == 0 || d.Error != "":
			m.Result = noHash
		case d.Index < v.Index:
			m.Result = behindHash
		case d.Hash != v.Hash:
			m.Result = otherHash
		}
		v.OK = v.OK && m.Result == sameHash
		v.Members = append(v.Members, m)
	}
	return v
}

// commonHash returns the most common hash at index. In a tie, the hash that reached the count first
// wins.
func commonHash(digests []raft.Digest, index uint64) string {
	count := map[string]int{}
	best := ""
	for _, d := range digests {
		if d.Index != index || d.Hash == "" {
			continue
		}
		if count[d.Hash]++; count[d.Hash] > count[best] {
			best = d.Hash
		}
	}
	return best
}

func (v *verification) table(w io.Writer) {
	output.Row(w, "ID", "ADDRESS", "ENTRY", "HASH", "RESULT")
	for _, m := range v.Members {
		result := m.Result
		if m.Error != "" {
			result += ": " + m.Error
		}
		output.Row(w, m.ID, m.Addr, m.Index, m.Hash[:min(16, len(m.Hash))], result)
	}
	fmt.Fprintln(w)
	differs := func(m memberDigest) bool { return m.Result == otherHash }
	switch {
	case v.OK && len(v.Members) == 1:
		fmt.Fprintf(w, "the only member is at entry %d; there is no other member to compare it with\n", v.Index)
	case v.OK:
		fmt.Fprintf(w, "all %d members have the same data at entry %d\n", len(v.Members), v.Index)
	case slices.ContainsFunc(v.Members, differs):
		fmt.Fprintf(w, "members DIFFER at entry %d: stop one differing member at a time, move its directory aside and start it again; then report this as a bug in belfry\n", v.Index)
	default:
		fmt.Fprintln(w, "not every member could be compared; try again when all members are reachable")
	}
}
