package bench

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/localport"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestRelease_StartedServers checks that each started server accepts connections, reports its settings and
// leaves no files behind.
func TestRelease_StartedServers(t *testing.T) {
	t.Parallel()
	programs := map[string]string{"redis-server": proctest.Find(t, "redis", "redis-server")}
	for kind, want := range map[string]string{"redis": "no", "redis-aof": "yes", "redis-always": "yes"} {
		c := &Config{Address: "start:" + kind, Programs: programs}
		place, err := openTarget(t.Context(), c, "bench-x1", &Workload{Pods: 1})
		if err != nil {
			t.Fatal(err)
		}
		s := place.(*startedTarget)
		facts, err := s.meter().Facts(t.Context())
		if err != nil || facts[1].Name != "appendonly" || facts[1].Value != want {
			t.Errorf("%s: facts %v, %v", kind, facts, err)
		}
		if err := errors.Join(s.clean(t.Context()), s.close()); err != nil {
			t.Error(err)
		}
		if _, err := os.Stat(s.members[0].Dir); !os.IsNotExist(err) {
			t.Errorf("%s has left its directory: %v", kind, err)
		}
	}
}

func TestServersThatCannotBeStarted(t *testing.T) {
	t.Parallel()
	if _, err := openStarted(t.Context(), nil, "mysql", "bench-x1", &Workload{}); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "redis-aof") {
		t.Errorf("got %v", err)
	}
	if _, err := openStarted(t.Context(), map[string]string{"etcd": "/nowhere/etcd"}, "etcd", "bench-x1", &Workload{}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}
	proctest.SkipIfShort(t, "starts a process in place of a server")
	path, err := exec.LookPath("false")
	if err != nil {
		t.Skip(err)
	}
	if _, err := openStarted(t.Context(), map[string]string{"redis-server": path}, "redis", "bench-x1", &Workload{}); err == nil || !strings.Contains(err.Error(), "start redis: the server exited during startup") {
		t.Errorf("got %v", err)
	}
}

func TestRaftMembers(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]int{"raft": 4, "raft:1": 1, "raft:3": 3, "redis": 0, "raft://127.0.0.1:7000": 0, "memory": 0} {
		if got, err := raftMembers(address, 4); got != want || err != nil {
			t.Errorf("%s: %d, %v", address, got, err)
		}
	}
	for _, address := range []string{"raft:0", "raft:5", "raft:x", "raft:"} {
		if _, err := raftMembers(address, 4); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%s: %v", address, err)
		}
	}
	s := &raftTarget{dir: "/d", members: &localport.Reservation{Addrs: []string{"h:1", "h:2", "h:3"}}}
	if got := s.pod(1); !strings.HasPrefix(got, "raft://h:1,h:2,h:3?") || !strings.Contains(got, "advertise=h%3A2") || !strings.Contains(got, "dir=%2Fd%2F1") {
		t.Errorf("member %s", got)
	}
	if got := s.pod(3); got != "raft://h:1,h:2,h:3" {
		t.Errorf("client %s", got)
	}
	for members, want := range map[int]int{1: 1, 2: 1, 3: 3, 4: 3, 5: 5, 8: 5} {
		s.members.Addrs = make([]string, members)
		if got := s.voters(); got != want {
			t.Errorf("%d of %d members vote, want %d", got, members, want)
		}
	}
}

// TestRelease_StartedEtcd checks that an etcd cluster starts, has a leader and can be measured without pods.
func TestRelease_StartedEtcd(t *testing.T) {
	t.Parallel()
	c := &Config{Address: "start:etcd:3", Programs: map[string]string{"etcd": etcdtest.Find(t)}}
	place, err := openTarget(t.Context(), c, "bench-x1", &Workload{Pods: 1})
	if err != nil {
		t.Fatal(err)
	}
	m := place.meter()
	before, err := m.Read(t.Context())
	if err != nil || before.CPU <= 0 || before.Memory < 1<<20 {
		t.Errorf("%+v, %v", before, err)
	}
	facts, err := m.Facts(t.Context())
	if err != nil || len(facts) < 2 || facts[0].Name != "etcd_version" || facts[0].Value == "" || facts[1].Value != "3" {
		t.Errorf("facts %v, %v", facts, err)
	}
	waitfor.Success(t, "an etcd leader", func() error {
		_, _, err := place.(*startedTarget).leader(t.Context())
		return err
	})
	after, err := m.Read(t.Context())
	if d := after.minus(before); err != nil || d.CPU < 0 || d.commands() < 0 {
		t.Errorf("%+v, %v", d, err)
	}
	if err := place.close(); err != nil {
		t.Error(err)
	}
	if _, err := m.Read(t.Context()); err == nil {
		t.Error("reading a stopped server returned no error")
	}
}
