package etcdtest

import (
	"syscall"
	"testing"

	"github.com/belfry-io/belfry/internal/localserver"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A Member is one etcd process in a [Cluster]. Its methods fail the test on errors and must be
// called from the test's goroutine.
type Member struct {
	proctest.Process

	Name     string
	Addr     string // host:port for clients
	PeerAddr string // host:port for the other members
	Dir      string // holds the data and the log

	t       testing.TB
	cluster *Cluster
	version Version
	binary  string
	host    *proctest.Host // nil if the member listens on loopback
	cert    proctest.Certificate
	learner bool // joins a running cluster
}

// Start restarts the member after Kill or Stop, with the same addresses and data. It waits until
// the member is ready, which requires a quorum. Use [Cluster.Start] to restart several members
// together.
func (m *Member) Start() {
	m.t.Helper()
	m.Launch()
	if err := m.Ready(waitfor.Limit); err != nil {
		m.t.Fatalf("restart etcd: %v", err)
	}
}

// Launch is like Start but does not wait until the member is ready.
func (m *Member) Launch() {
	m.t.Helper()
	if err := m.BeginServer(m.host.Command(m.binary, m.args()...), m.Dir); err != nil {
		m.t.Fatalf("start etcd: %v", err)
	}
}

// Upgrade makes the member run the next etcd version when it is started again.
func (m *Member) Upgrade() {
	m.t.Helper()
	m.version = max(Newest, m.version-1)
	m.binary = findEtcd(m.t, m.version)
}

// Stop stops the member with SIGTERM. A leader transfers its leadership first.
func (m *Member) Stop() { m.End(syscall.SIGTERM) }

// cleanup kills the member when the test ends. If the test failed, it prints the end of the
// member's log.
func (m *Member) cleanup() {
	m.End(syscall.SIGKILL)
	if m.t.Failed() {
		m.t.Logf("end of the log of etcd member %s:\n%s", m.Name, m.ServerLog())
	}
}

func (m *Member) data() string { return localserver.EtcdDataDir(m.Dir) }
