package etcdtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// Options configures [Start]. The zero value is a single member without TLS or authentication.
type Options struct {
	Members int      // number of members; 0 means 1
	Version Version  // server version; the zero value is Newest
	Args    []string // extra etcd flags for every member, appended to the defaults
	NoFsync bool     // disables fsync for speed; data still survives a crash of the process
	Steady  bool     // lengthens the election timeout, so that a stall of a few seconds causes no election

	// Network, if not nil, runs the members on its first hosts. Otherwise the members listen on
	// loopback.
	Network *proctest.Network

	// Authority, if not nil, enables TLS and signs the members' certificates. ClientCerts requires
	// clients to present a certificate from the same authority. Certificate, if not zero, replaces
	// the valid certificate that each member presents to clients.
	Authority   *proctest.Authority
	ClientCerts bool
	Certificate proctest.Certificate
}

// A Cluster is an etcd cluster for one test. Each member is a process with its own ports and
// directory. Its methods fail the test on errors and must be called from the test's goroutine.
type Cluster struct {
	Members []*Member

	t        testing.TB
	o        Options
	password string // root password, once authentication is enabled
}

// Start starts a cluster and returns when every member is ready. If etcd cannot be found or built,
// the test is skipped, or fails if BELFRY_REQUIRE lists etcd.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	e := &Cluster{t: t, o: o}
	binary := findEtcd(t, o.Version)
	for i := range max(1, o.Members) {
		m := e.member(fmt.Sprint("m", i), o.Version, binary)
		if o.Network != nil {
			m.host = o.Network.Hosts[i]
		}
		e.Members = append(e.Members, m)
		t.Cleanup(m.cleanup)
		m.assignAddrs()
	}
	e.Start()
	return e
}

func (e *Cluster) member(name string, version Version, binary string) *Member {
	return &Member{Process: proctest.NewProcess(e.t, "etcd member "+name), t: e.t, Dir: e.t.TempDir(), Name: name, cluster: e, version: version, binary: binary}
}

// Start restarts the stopped members with their existing data and waits until all members are
// ready. It starts them together because they need a quorum.
func (e *Cluster) Start() {
	e.t.Helper()
	for _, m := range e.Members {
		if !m.Running() {
			m.Launch()
		}
	}
	e.Healthy()
}

// Kill kills all members with SIGKILL.
func (e *Cluster) Kill() {
	for _, m := range e.Members {
		m.Kill()
	}
}

// Healthy waits until every running member serves a linearizable read.
func (e *Cluster) Healthy() {
	e.t.Helper()
	for _, m := range e.Members {
		if !m.Running() && m.Done() != nil && !m.Expected {
			e.t.Fatalf("member %s exited unexpectedly:\n%s", m.Name, m.ServerLog())
		}
		if !m.Running() || m.Paused {
			continue
		}
		if err := m.Ready(waitfor.Limit); err != nil {
			e.t.Fatal(err)
		}
	}
}

// URL returns the belfry backend URL of the cluster, with an optional query such as "prefix=a". The
// URL contains no credentials or certificates.
func (e *Cluster) URL(query string) string {
	u := e.scheme("etcd") + strings.Join(e.endpoints(), ",")
	if query != "" {
		u += "?" + query
	}
	return u
}

// Leader waits until a running member is the leader and returns its index.
func (e *Cluster) Leader() int {
	e.t.Helper()
	leader := -1
	waitfor.Condition(e.t, "etcd has a leader", func() bool {
		leader = e.leader()
		return leader >= 0
	})
	return leader
}

// leader returns the index of the leader with the highest term, or -1. A partitioned member may
// still consider itself the leader of an older term.
func (e *Cluster) leader() int {
	leader, term := -1, uint64(0)
	for i, m := range e.Members {
		if !m.Running() || m.Paused {
			continue
		}
		s, err := m.status()
		if err == nil && s.Leader == s.Header.GetMemberId() && s.RaftTerm > term {
			leader, term = i, s.RaftTerm
		}
	}
	return leader
}
