package podcmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestLocalMembers checks the order in which local members are tried. Only the first may bootstrap
// a cluster, and only if none exists. A cluster's sole member comes before members that have left.
func TestLocalMembers(t *testing.T) {
	t.Parallel()
	type found struct {
		standing raft.Standing
		err      error
	}
	left := func(index uint64) found { return found{standing: raft.Standing{Member: true, Term: 2, Index: index}} }
	alone := found{standing: raft.Standing{Member: true, Alone: true, Term: 2, Index: 7}}
	taken, corrupt := found{err: raft.ErrInUse}, found{err: errors.New("a torn page")}
	for _, c := range []struct {
		name string
		dirs map[string]found
		want string // directories in order; "!" marks a member that may bootstrap
	}{
		{"nothing yet", nil, "1!2345678"},
		{"the first alone", map[string]found{"1": alone}, "1!2345678"},
		{"the first runs", map[string]found{"1": taken}, "2345678" + "1!"},
		{"the others have left", map[string]found{"1": left(5), "2": left(9), "3": alone, "4": left(6)}, "32415678"},
		{"all were killed", map[string]found{"1": left(5), "2": left(7), "3": left(6)}, "23145678"},
		{"the first was lost", map[string]found{"2": alone, "3": left(5)}, "23145678"},
		{"one is corrupt", map[string]found{"1": left(5), "2": corrupt}, "21345678"},
		{"one that has left is corrupt", map[string]found{"1": alone, "2": corrupt}, "12345678"},
		{"some run", map[string]found{"1": taken, "2": left(5), "3": taken}, "24567813"},
	} {
		members := localMembers("base", backend.LocalRaft(), func(dir string) (raft.Standing, error) {
			f := c.dirs[filepath.Base(dir)]
			return f.standing, f.err
		})
		got := ""
		for _, p := range members {
			if got += filepath.Base(p.dir); len(p.hosts) == 1 {
				got += "!"
			}
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
		want := "raft://127.0.0.1:7000,127.0.0.1:7002,127.0.0.1:7003,127.0.0.1:7004,127.0.0.1:7005,127.0.0.1:7006,127.0.0.1:7007?advertise=127.0.0.1%3A7001&dir=base%2F2&listen=127.0.0.1%3A7001"
		if i := slices.IndexFunc(members, func(p localMember) bool { return filepath.Base(p.dir) == "2" }); members[i].url() != want {
			t.Error(members[i].url())
		}
	}
}

// storeWithAddr is a store that has a Raft member address.
type storeWithAddr struct {
	core.Store

	addr string
}

func (a storeWithAddr) Addr() string { return a.addr }

// TestDefaultName checks that the pods of a local Raft cluster get distinct default names.
func TestDefaultName(t *testing.T) {
	t.Parallel()
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	store := storeWithAddr{addr: "127.0.0.1:7001"}
	if got := defaultName(store, cmdutil.BareRaft); got != host+":7001" {
		t.Errorf("with a bare raft: %s", got)
	}
	if got := defaultName(store, "raft://a:7000?dir=/d"); got != host {
		t.Errorf("with a URL: %s", got)
	}
}

// TestOpenLocal checks that a pod uses the first free directory, and fails if all are in use.
func TestOpenLocal(t *testing.T) {
	t.Parallel()
	state := t.TempDir()
	taken := 2
	var opened []string
	env := &cmdutil.Env{
		Backends: backend.Openers{"raft": func(_ context.Context, url string) (core.Store, error) {
			if opened = append(opened, url); len(opened) <= taken {
				return nil, fmt.Errorf("%w: %w", core.ErrRefused, raft.ErrInUse)
			}
			return memory.New(), nil
		}},
		LookupEnv: func(name string) (string, bool) { return state, name == "XDG_STATE_HOME" },
	}
	if _, err := openStore(t.Context(), env, cmdutil.BareRaft); err != nil || len(opened) != 3 || !strings.Contains(opened[2], "belfry%2Fraft%2F3&listen=127.0.0.1%3A7002") {
		t.Errorf("%v: %q", err, opened)
	}
	opened, taken = nil, 100
	if _, err := openStore(t.Context(), env, cmdutil.BareRaft); !errors.Is(err, core.ErrRefused) || len(opened) != 8 || !strings.Contains(err.Error(), "8 pods are already running on this machine") {
		t.Errorf("%v: %q", err, opened)
	}
}

// TestLocalCluster checks that the pods on one machine form a cluster, and that the last pod to
// stop keeps all data.
func TestLocalCluster(t *testing.T) {
	proctest.SkipIfShort(t, "starts a Raft cluster")
	t.Parallel()
	base, addrs := t.TempDir(), quietAddrs(t, 3)
	env := &cmdutil.Env{Backends: all.Openers()}
	ctx, cancel := context.WithTimeout(backend.WithLogger(t.Context(), slog.New(slog.NewTextHandler(t.Output(), nil))), waitfor.Limit)
	defer cancel()
	open := func(want string) *raft.Store {
		t.Helper()
		store, err := openLocalRaft(ctx, env, base, addrs)
		if err != nil {
			t.Fatal(err)
		}
		s := store.(*raft.Store)
		if s.Addr() != want {
			t.Fatalf("the member is at %s, want %s", s.Addr(), want)
		}
		return s
	}
	stop := func(s *raft.Store) {
		t.Helper()
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	has := func(s *raft.Store, n int) {
		t.Helper()
		waitfor.Success(t, fmt.Sprintf("the cluster has %d members", n), func() error {
			records, err := s.Get(ctx, core.GetQuery{Keys: []string{"kept"}})
			if err == nil && records[0].Version == 0 {
				t.Fatal("the record is lost")
			}
			status, statusErr := s.Status(ctx)
			if err := errors.Join(err, statusErr); err != nil || len(status.Members) == n {
				return err
			}
			return fmt.Errorf("the status is %+v", status)
		})
	}
	first, second, third := open(addrs[0]), open(addrs[1]), open(addrs[2])
	applied, err := first.Apply(ctx, []core.Op{{Old: core.Record{Key: "kept"}, New: core.Record{Key: "kept", State: []byte("x")}}})
	if err != nil || applied.Results[0].Err != nil {
		t.Fatalf("%v, %+v", err, applied)
	}
	if _, err := openLocalRaft(ctx, env, base, addrs); !errors.Is(err, core.ErrRefused) {
		t.Errorf("fourth pod with three addresses: %v", err)
	}
	stop(first)
	stop(second)
	stop(third)
	last := open(addrs[2])
	has(last, 1)
	next := open(addrs[1])
	has(next, 2)
	stop(next)
	stop(last)
}

// TestLocalClusterStopped checks that one pod can restart the cluster after all pods stopped at the
// same time. The result must not depend on the directories' modification times, which a failed
// start also changes.
func TestLocalClusterStopped(t *testing.T) {
	proctest.SkipIfShort(t, "starts a Raft cluster")
	t.Parallel()
	base, addrs := t.TempDir(), quietAddrs(t, 4)
	env := &cmdutil.Env{Backends: all.Openers()}
	ctx, cancel := context.WithTimeout(backend.WithLogger(t.Context(), slog.New(slog.NewTextHandler(t.Output(), nil))), waitfor.Limit)
	defer cancel()
	stores := make([]core.Store, len(addrs))
	for i := range stores {
		store, err := openLocalRaft(ctx, env, base, addrs)
		if err != nil {
			t.Fatal(err)
		}
		stores[i] = store
	}
	awaitVoters(ctx, t, stores[0].(*raft.Store), 3)
	var stopped sync.WaitGroup
	for _, store := range stores {
		stopped.Go(func() {
			if err := store.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	stopped.Wait()
	for i := range addrs {
		now := time.Now().Add(time.Duration(i) * time.Second) // simulate a failed start in the last directory
		if err := os.Chtimes(filepath.Join(base, fmt.Sprint(i+1), "raft.db"), now, now); err != nil {
			t.Fatal(err)
		}
	}
	store, err := openLocalRaft(ctx, env, base, addrs) // a member that has left would wait for the others forever
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Close(); err != nil {
		t.Error(err)
	}
}

// awaitVoters waits until the cluster has want voters. A member is promoted only after it has been
// reachable for a while.
func awaitVoters(ctx context.Context, t *testing.T, s *raft.Store, want int) {
	t.Helper()
	waitfor.Success(t, fmt.Sprintf("the cluster has %d voters", want), func() error {
		status, err := s.Status(ctx)
		voters := slices.DeleteFunc(slices.Clone(status.Members), func(m raft.Member) bool { return !m.Voter })
		if err != nil || len(voters) == want {
			return err
		}
		return fmt.Errorf("the status is %+v", status)
	})
}

func quietAddrs(t *testing.T, n int) []string {
	t.Helper()
	addrs := make([]string, n)
	for i := range addrs {
		addrs[i] = proctest.QuietAddr(t)
	}
	return addrs
}
