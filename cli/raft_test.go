package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// fakeCluster is a store with canned responses to the Raft administration methods.
type fakeCluster struct {
	core.Store

	status   raft.Status
	digests  []raft.Digest
	snapshot string
	fails    error // returned by Verify, Transfer and Remove, and by SaveSnapshot halfway through

	transferred, removed []string
}

func newFakeCluster() *fakeCluster {
	return &fakeCluster{
		Store: memory.New(),
		status: raft.Status{
			Cluster: "bells", Leader: "abc1", Term: 7, Commit: 120, Records: 3, Members: []raft.Member{
				{ID: "abc1", Addr: "a:7000", Voter: true, Leader: true, Applied: 120},
				{ID: "abd2", Addr: "b:7000", Voter: true, Applied: 118, Skew: 3 * time.Millisecond},
				{ID: "xyz3", Addr: "c:7000", Voter: true, Silent: 90 * time.Second, Applied: 7},
				{ID: "xyz4", Addr: "d:7000"},
			},
		},
		snapshot: "the whole table",
	}
}

func (f *fakeCluster) Status(context.Context) (raft.Status, error)   { return f.status, nil }
func (f *fakeCluster) Verify(context.Context) ([]raft.Digest, error) { return f.digests, f.fails }

func (f *fakeCluster) Transfer(_ context.Context, id string) error {
	f.transferred = append(f.transferred, id)
	f.status.Leader, f.status.Term = "abd2", f.status.Term+1
	return f.fails
}

func (f *fakeCluster) Remove(_ context.Context, id string) error {
	f.removed = append(f.removed, id)
	return f.fails
}

func (f *fakeCluster) SaveSnapshot(_ context.Context, w io.Writer) error {
	if f.fails != nil {
		_, err := io.WriteString(w, f.snapshot[:len(f.snapshot)/2])
		return errors.Join(f.fails, err)
	}
	_, err := io.WriteString(w, f.snapshot)
	return err
}

// on calls Main with f as the backend, and returns the exit code and the output.
func (f *fakeCluster) on(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	open := func(context.Context, string) (core.Store, error) { return f, nil }
	code = Main(t.Context(), args, Config{
		Backends: backend.Openers{"raft": open, "redis": open}, Stdin: strings.NewReader("y\n"), Stdout: &out, Stderr: &errs,
		Env: func(name string) (string, bool) { return "raft://a:7000,b:7000", name == cmdutil.EnvBackend },
	})
	return code, out.String(), errs.String()
}

func TestRaftMembersWithStalledVoter(t *testing.T) {
	f := newFakeCluster()
	f.status.Members[1].Stalled = 5 * time.Second
	code, out, _ := f.on(t, "raft", "members")
	if code != ExitFailed || !strings.Contains(out, "stalled for 5s") || !strings.Contains(out, "writes are blocked") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

func TestRaftMembers(t *testing.T) {
	f := newFakeCluster()
	code, out, errs := f.on(t, "raft", "members")
	want := `ID    ADDRESS  ROLE       BEHIND  SKEW  STATE
abc1  a:7000   leader     0       0s    answers
abd2  b:7000   voter      2       3ms   answers
xyz3  c:7000   voter      113     0s    silent for 1m30s
xyz4  d:7000   non-voter  -       0s    answers

cluster bells, term 7, entry 120, 3 records
2 of 3 voters reachable, quorum is 2: one more failure will stop the cluster
`
	if code != ExitOK || out != want || errs != "" {
		t.Errorf("exit code %d, %s\n%s", code, errs, out)
	}
	_, out, _ = f.on(t, "raft", "members", "-o", "json")
	var list struct {
		Voters    int `json:"voters"`
		Needed    int `json:"needed"`
		Answering int `json:"answering"`
		Members   []struct {
			Silent string `json:"silent"`
		} `json:"members"`
	}
	if err := json.Unmarshal([]byte(out), &list); err != nil || list.Voters != 3 || list.Needed != 2 || list.Answering != 2 || len(list.Members) != 4 || list.Members[2].Silent != "1m30s" {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestRaftWithoutLeader checks that without a leader, "members" reports that writes are blocked and
// "leader" fails.
func TestRaftWithoutLeader(t *testing.T) {
	f := newFakeCluster()
	code, out, _ := f.on(t, "raft", "leader", "-o", "json")
	if code != ExitOK || !strings.Contains(out, `"addr": "a:7000"`) || !strings.Contains(out, `"term": 7`) {
		t.Errorf("exit code %d\n%s", code, out)
	}
	f.status.Leader = ""
	f.status.Members[1].Silent = time.Minute
	if code, out, _ = f.on(t, "raft", "members"); code != ExitFailed || !strings.Contains(out, "no leader is known") || !strings.Contains(out, "1 of 3 voters reachable, quorum is 2: writes are blocked") {
		t.Errorf("exit code %d\n%s", code, out)
	}
	f.status.Members[1].Silent, f.status.Members[1].Unknown = 0, true
	f.status.Members[2].Silent, f.status.Members[2].Unknown = 0, true
	code, out, errs := f.on(t, "raft", "members")
	if code != ExitFailed || errs != "" || strings.Count(out, " unknown\n") != 2 || !strings.Contains(out, "1 of 3 voters reachable, quorum is 2; 2 unknown: writes are blocked until a leader is elected") {
		t.Errorf("exit code %d, %s\n%s", code, errs, out)
	}
	if code, _, errs := f.on(t, "raft", "leader"); code != ExitFailed || !strings.Contains(errs, "belfry: raft leader: the cluster has no leader") {
		t.Errorf("exit code %d, %s", code, errs)
	}
}

func TestRaftTransfer(t *testing.T) {
	for _, c := range []struct {
		member, requested string
		code              int
		wantText          string
	}{
		{"", "", ExitOK, "abd2  b:7000   8     abc1"},
		{"b:7000", "abd2", ExitOK, "abd2  b:7000   8     abc1"},
		{"abd", "abd2", ExitOK, "abd2  b:7000   8     abc1"},
		{"abc1", "-", ExitOK, "abc1  a:7000   7     abc1"},
		{"ab", "-", ExitUsage, `the prefix "ab" matches 2 member IDs (abc1, abd2); use a longer prefix`},
		{"nobody", "-", ExitFailed, `member "nobody": not found; use "belfry raft members" to list`},
		{"xyz4", "-", ExitFailed, "member xyz4 at d:7000 is not a voter"},
	} {
		f := newFakeCluster()
		args := []string{"raft", "transfer"}
		if c.member != "" {
			args = append(args, c.member)
		}
		code, out, errs := f.on(t, args...)
		requested := strings.Join(f.transferred, ",")
		if len(f.transferred) == 0 {
			requested = "-"
		}
		if code != c.code || requested != c.requested || !strings.Contains(out+errs, c.wantText) {
			t.Errorf("transfer %q: exit code %d, asked for %q\n%s%s", c.member, code, requested, out, errs)
		}
	}
	f := newFakeCluster()
	f.status.Members = f.status.Members[:1]
	if code, _, errs := f.on(t, "raft", "transfer"); code != ExitFailed || !strings.Contains(errs, "no other voter") {
		t.Errorf("exit code %d, %s", code, errs)
	}
}

// TestRaftRemove checks that removing a reachable member needs confirmation, and that removing a
// silent member does not.
func TestRaftRemove(t *testing.T) {
	f := newFakeCluster()
	if code, out, errs := f.on(t, "raft", "remove", "xyz3"); code != ExitOK || out != "removed  xyz3  c:7000\n" || errs != "" {
		t.Errorf("exit code %d, %s\n%s", code, errs, out)
	}
	code, _, errs := f.on(t, "raft", "remove", "xyz4")
	if code != ExitUsage || !strings.Contains(errs, "Member xyz4 at d:7000 is reachable") || !strings.Contains(errs, "add --yes to confirm") || strings.Contains(errs, "dry-run") {
		t.Errorf("exit code %d, %s", code, errs)
	}
	if code, _, errs := f.on(t, "raft", "remove", "xyz4", "--yes"); code != ExitOK {
		t.Errorf("exit code %d, %s", code, errs)
	}
	if got := strings.Join(f.removed, ","); got != "xyz3,xyz4" {
		t.Errorf("removed %s", got)
	}
	f.fails = fmt.Errorf("remove: %w: too few voters would answer", core.ErrRefused)
	if code, _, errs := f.on(t, "raft", "remove", "xyz3"); code != ExitFailed || !strings.Contains(errs, "too few voters") {
		t.Errorf("exit code %d, %s", code, errs)
	}
}

func TestRaftVerify(t *testing.T) {
	const a, b = "aaaaaaaaaaaaaaaaaaaa", "bbbbbbbbbbbbbbbbbbbb"
	digest := func(id, hash string, index uint64, failed string) raft.Digest {
		return raft.Digest{ID: id, Addr: id + ":7000", Index: index, Hash: hash, Error: failed}
	}
	for _, c := range []struct {
		name     string
		digests  []raft.Digest
		ok       bool
		wantText string
	}{
		{"equal", []raft.Digest{digest("x", a, 9, ""), digest("y", a, 9, ""), digest("z", a, 9, "")}, true, "all 3 members have the same data at entry 9"},
		{"alone", []raft.Digest{digest("x", a, 9, "")}, true, "the only member is at entry 9"},
		{"one differs", []raft.Digest{digest("x", b, 9, ""), digest("y", a, 9, ""), digest("z", a, 9, "")}, false, "x   x:7000   9      bbbbbbbbbbbbbbbb  differs"},
		{"silent", []raft.Digest{digest("x", a, 9, ""), digest("y", "", 0, "dial: refused")}, false, "no-answer: dial: refused"},
		{"behind", []raft.Digest{digest("x", a, 9, ""), digest("y", a, 8, "")}, false, "not every member could be compared"},
		{"nobody", nil, false, "not every member could be compared"},
	} {
		f := newFakeCluster()
		f.digests = c.digests
		code, out, errs := f.on(t, "raft", "verify")
		if (code == ExitOK) != c.ok || code > ExitFailed || !strings.Contains(out, c.wantText) || errs != "" {
			t.Errorf("%s: exit code %d, %s\n%s", c.name, code, errs, out)
		}
		var v struct {
			OK      bool              `json:"ok"`
			Members []json.RawMessage `json:"members"`
		}
		if _, out, _ = f.on(t, "raft", "verify", "-o", "json"); json.Unmarshal([]byte(out), &v) != nil || v.OK != c.ok || len(v.Members) != len(c.digests) {
			t.Errorf("%s:\n%s", c.name, out)
		}
	}
}

// TestRaftSnapshot checks that the snapshot file is replaced atomically.
func TestRaftSnapshot(t *testing.T) {
	f := newFakeCluster()
	dir := t.TempDir()
	name := filepath.Join(dir, "s")
	if code, out, errs := f.on(t, "raft", "snapshot", name); code != ExitOK || out != "saved  "+name+"  15 bytes\n" {
		t.Fatalf("exit code %d, %s\n%s", code, errs, out)
	}
	if code, out, _ := f.on(t, "raft", "snapshot", "-"); code != ExitOK || out != f.snapshot {
		t.Errorf("exit code %d\n%s", code, out)
	}
	f.fails = errors.New("the member is gone")
	if code, _, errs := f.on(t, "raft", "snapshot", name); code != ExitFailed || !strings.Contains(errs, "the member is gone") {
		t.Errorf("exit code %d, %s", code, errs)
	}
	left, err := os.ReadDir(dir)
	data, readErr := os.ReadFile(name)
	info, statErr := os.Stat(name)
	if err := errors.Join(err, readErr, statErr); err != nil || len(left) != 1 || string(data) != f.snapshot || info.Mode().Perm() != 0o600 {
		t.Errorf("%v: %v, %q", err, left, data)
	}
	if code, _, errs := f.on(t, "raft", "snapshot", filepath.Join(dir, "no", "where")); code != ExitFailed || !strings.Contains(errs, "create a temporary file for") {
		t.Errorf("exit code %d, %s", code, errs)
	}
}

// TestRaftOnly checks that the raft commands reject other backends, both by URL and by the type of
// the store.
func TestRaftOnly(t *testing.T) {
	f := newFakeCluster()
	for _, args := range [][]string{{"members"}, {"leader"}, {"transfer"}, {"remove", "x"}, {"verify"}, {"snapshot", "x"}} {
		code, _, errs := f.on(t, append(append([]string{"raft"}, args...), "--backend", "redis://u:hidden@h")...)
		if code != ExitUsage || !strings.Contains(errs, "redis://u:xxxxx@h is not a Raft cluster") || !strings.Contains(errs, "use a URL such as raft://a:7000,b:7000") {
			t.Errorf("%v: exit code %d, %s", args, code, errs)
		}
	}
	var errs bytes.Buffer
	code := Main(t.Context(), []string{"raft", "members", "--backend", "raft"}, Config{
		Backends: backend.Openers{"raft": func(context.Context, string) (core.Store, error) { return memory.New(), nil }}, Stderr: &errs,
	})
	if code != ExitUsage || !strings.Contains(errs.String(), "is not a Raft cluster") {
		t.Errorf("exit code %d, %s", code, errs.String())
	}
}

func TestRaftCompletion(t *testing.T) {
	f := newFakeCluster()
	if _, out, _ := f.on(t, completeCommand, "raft", "transfer", "xyz"); out != "xyz3\tc:7000, voter\nxyz4\td:7000, non-voter\n" {
		t.Error(out)
	}
	if _, out, _ := f.on(t, completeCommand, "raft", "remove", "abc1", ""); out != "" {
		t.Error(out)
	}
	if _, out, _ := f.on(t, completeCommand, "raft", "transfer", "--backend", "redis://h", ""); out != "" {
		t.Error(out)
	}
}
