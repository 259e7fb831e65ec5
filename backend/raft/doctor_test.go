package raft

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// summarizeFindings returns the first word of each finding's setting, followed by "!" if the
// finding is severe.
func summarizeFindings(found []core.Finding) []string {
	var summary []string
	for _, f := range found {
		word, _, _ := strings.Cut(f.Setting, " ")
		if f.Severe {
			word += "!"
		}
		if f.Problem == "" || f.Remedy == "" {
			word += " without problem or remedy"
		}
		summary = append(summary, word)
	}
	return summary
}

func TestCheckCluster(t *testing.T) {
	t.Parallel()
	members := func(voters, others int, silent ...int) *Status {
		st := &Status{Role: "leader", Leader: "0"}
		for i := range voters + others {
			m := Member{ID: string(rune('0' + i)), Voter: i < voters, Leader: i == 0}
			m.Addr = m.ID
			if slices.Contains(silent, i) {
				m.Silent = time.Minute
			}
			st.Members = append(st.Members, m)
		}
		return st
	}
	leaderless := members(3, 0)
	leaderless.Leader = ""
	skewed := members(3, 0)
	skewed.Members[2].Skew = -time.Hour
	listed := func(st *Status, hosts ...string) *Status {
		st.Absent = absentHosts(hosts, "0", st.Members)
		return st
	}
	for name, c := range map[string]struct {
		st   *Status
		want []string
	}{
		"three":                  {members(3, 0), nil},
		"three and others":       {members(3, 4), nil},
		"one":                    {members(1, 0), []string{"voters"}},
		"one of three listed":    {listed(members(1, 0), "0", "1", "2"), []string{"voters!"}},
		"two of three listed":    {listed(members(1, 1), "0", "1", "2"), []string{"voters!"}},
		"one of two listed":      {listed(members(1, 0), "0", "1"), []string{"voters"}},
		"listed non-voters":      {listed(members(1, 2), "0", "1", "2"), []string{"voters"}},
		"listed by other names":  {listed(members(1, 1), "a", "b", "c"), []string{"voters"}},
		"three of four listed":   {listed(members(3, 0), "0", "1", "2", "3"), nil},
		"two":                    {members(2, 0), []string{"voters!"}},
		"four":                   {members(4, 0), []string{"voters"}},
		"four, one silent":       {members(4, 0, 3), []string{"member", "voters!"}},
		"five, one silent":       {members(5, 0, 3), []string{"member"}},
		"three, one silent":      {members(3, 1, 2), []string{"member", "voters!"}},
		"a silent one of others": {members(3, 1, 3), []string{"member"}},
		"no leader":              {leaderless, []string{"leader!"}},
		"a clock":                {skewed, []string{"member!"}},
	} {
		if got := summarizeFindings(checkCluster(c.st)); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestCheckMember(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for name, c := range map[string]struct {
		own  Status
		want []string
	}{
		"well":           {Status{LogSize: 64 * mib, LogLimit: 64 * mib, DiskSize: 1000 * mib, DiskFree: 500 * mib}, nil},
		"unknown disk":   {Status{LogLimit: 64 * mib}, nil},
		"joining":        {Status{}, nil},
		"no snapshots":   {Status{LogSize: 257 * mib, LogLimit: 64 * mib}, []string{"member"}},
		"nearly full":    {Status{LogLimit: 64 * mib, DiskSize: 9000 * mib, DiskFree: 800 * mib}, []string{"member"}},
		"large and full": {Status{LogLimit: 64 * mib, DiskSize: 900_000 * mib, DiskFree: 20_000 * mib}, nil},
		"full":           {Status{LogLimit: 64 * mib, DiskSize: 9000 * mib, DiskFree: 127 * mib}, []string{"member!"}},
	} {
		if got := summarizeFindings(checkMember(&Member{}, &c.own)); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// TestCheck runs Check on a healthy cluster, and again after killing a member.
func TestCheck(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		client := c.client()
		settings := func(want ...string) {
			t.Helper()
			waitfor.Success(t, "Check reports the expected findings", func() error {
				found, err := client.Check(t.Context())
				found = slices.DeleteFunc(found, func(f core.Finding) bool { return strings.HasPrefix(f.Problem, "the disk has ") }) // depends on the test machine
				if got := summarizeFindings(found); err == nil && !slices.Equal(got, want) {
					return fmt.Errorf("the findings are %q, want %q: %+v", got, want, found)
				}
				return err
			})
		}
		settings()
		c.kill(2)
		settings("member", "voters!")

		found, err := client.Check(t.Context())
		if err != nil || found[0].Topic != core.TopicMembers || found[1].Topic != core.TopicMembers {
			t.Errorf("the findings lack their topic: %+v, %v", found, err)
		}
		members, err := client.RaftMembers(t.Context())
		healthy := slices.DeleteFunc(slices.Clone(members), func(m core.RaftMember) bool { return !m.Healthy || !m.Voter })
		if err != nil || len(members) != 3 || len(healthy) != 2 || healthy[0].Leader == healthy[1].Leader {
			t.Errorf("the members are %+v, %v", members, err)
		}
	})
}

// TestCheckFullDisk checks the finding for a disk that has no room for the next snapshot.
//
// It does not run in parallel, because the commands that it starts would briefly inherit the file
// locks of other tests.
func TestCheckFullDisk(t *testing.T) {
	mount := testutil.MountDisk(t, 64)
	if err := os.WriteFile(filepath.Join(mount, "other data"), make([]byte, 42<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.dir = mount
		s := c.start(0)
		waitfor.Success(t, "the member has measured its disk", func() error {
			st, err := s.Status(t.Context())
			if err == nil && (st.DiskSize < 32<<20 || st.DiskSize > 64<<20 || st.DiskFree <= 0 || st.DiskFree > st.DiskSize) {
				return &core.FieldError{Field: "disk", Problem: mebibytes(st.DiskFree) + " of " + mebibytes(st.DiskSize), Remedy: "up to 64 MiB"}
			}
			return err
		})
		found, err := s.Check(t.Context())
		if err != nil || !slices.Equal(summarizeFindings(found), []string{"voters", "member!"}) || !strings.Contains(found[1].Problem, "the disk has ") {
			t.Errorf("%+v, %v", found, err)
		}
	})
}

func TestCheckRemembersAVoterThatARestartHasRemoved(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startEmbedded(t, listedMembers(3), slowWork)
		defer f.stopAll(0)
		severe := func() bool {
			found, err := f.stores[2].Check(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return slices.ContainsFunc(found, func(finding core.Finding) bool { return finding.Severe && finding.Topic == core.TopicMembers })
		}

		f.stop[0]()
		f.stop[1]()
		f.startPod(1, slowWork)
		ctxtime.Sleep(t.Context(), 10*time.Second)
		if voters := f.stores[2].node.voters(); len(voters) != 1 || !severe() {
			t.Errorf("with the voters %v, the missing member is severe: %v", voters, severe())
		}

		f.startPod(0, slowWork)
		ctxtime.Sleep(t.Context(), 10*time.Second)
		if severe() {
			t.Error("the member has returned, but the finding remains")
		}
	})
}

// The notifier keeps a member's other problems open while there is a finding about the members.
func TestMemberThatCannotBeCheckedIsAFindingAboutTheMembers(t *testing.T) {
	t.Parallel()
	for role, member := range map[string]Member{"leader": {}, "follower": {Unknown: true}} {
		found := unreachableFindings(&member, &Status{Role: role}, os.ErrDeadlineExceeded)
		if len(found) != 1 || found[0].Topic != core.TopicMembers {
			t.Errorf("seen from a %s: %+v", role, found)
		}
	}
}
