package compat_test

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

var backends = []string{"redis", "etcd", "raft"}

// A store is a backend that pods of both versions share.
type store struct {
	kind   string             // redis, etcd or raft
	client string             // backend URL for commands
	pod    func(n int) string // returns the backend URL for pod n
}

// forgets reports whether a difference from [lacks] is the name of a pod that has ended, which etcd
// forgets with the pod's lease. The pod's session is still compared.
func (s store) forgets(difference string) bool {
	return s.kind == "etcd" && strings.Contains(difference, ".pod is ")
}

func serverStore(kind, url string) store {
	return store{kind: kind, client: url, pod: func(int) string { return url }}
}

// redisStore starts a server with an append-only file.
func redisStore(t *testing.T) store {
	t.Helper()
	return serverStore("redis", "redis://"+proctest.StartRedis(t, "--appendonly", "yes").Addr)
}

func etcdStore(t *testing.T) store {
	t.Helper()
	return serverStore("etcd", etcdtest.Start(t, etcdtest.Options{NoFsync: true}).URL(""))
}

// raftStore returns a Raft cluster that the pods form among themselves. A pod reuses the data
// directory of the previous pod with the same index.
func raftStore(t *testing.T, pods int) store {
	t.Helper()
	var addrs []string
	for range pods {
		addrs = append(addrs, proctest.QuietAddr(t))
	}
	return raftStoreIn(t.TempDir(), addrs...)
}

// raftStoreIn is like raftStore, for members with the given addresses and data directories below dir.
func raftStoreIn(dir string, addrs ...string) store {
	client := "raft://:" + url.PathEscape("a secret of at least thirty-two bytes") + "@" + strings.Join(addrs, ",")
	return store{kind: "raft", client: client, pod: func(n int) string {
		q := url.Values{"dir": {filepath.Join(dir, fmt.Sprint(n))}, "listen": {addrs[n]}, "advertise": {addrs[n]}, "leave": {"false"}}
		return client + "?" + q.Encode()
	}}
}

// A storeCheck is a [check] that works with any backend.
type storeCheck func(t *testing.T, s store, released, current string)

// at returns a check that runs c on a store that the release has brought to level 1 or 2.
func (c storeCheck) at(level int) storeCheck {
	return func(t *testing.T, s store, released, current string) {
		p := startServing(t, released, s, "idle", "--queues", "none") // Raft is unavailable without a pod
		newScenario(t, s).setLevel(released, level)
		stop(p)
		c(t, s, released, current)
	}
}

// setLevel brings a new store of the release, which has level 2, to the given level.
func (x *scenario) setLevel(released string, level int) {
	x.t.Helper()
	if level == 1 {
		x.do(released, "upgrade undo")
	}
	if got := x.field(released, "upgrade status", "level"); got != float64(level) {
		x.t.Fatalf("the store has level %v, want %d", got, level)
	}
}

// on returns a check that runs c on each kind of backend, in parallel subtests. The stores suit
// the given number of pods.
func (c storeCheck) on(pods int, kinds ...string) check {
	start := map[string]func(t *testing.T) store{
		"redis": redisStore,
		"etcd":  etcdStore,
		"raft":  func(t *testing.T) store { return raftStore(t, pods) },
	}
	return func(t *testing.T, released, current string) {
		for _, kind := range kinds {
			t.Run(kind, func(t *testing.T) {
				t.Parallel()
				c(t, start[kind](t), released, current)
			})
		}
	}
}
