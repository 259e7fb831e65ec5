package etcdtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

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
	Dir      string // holds the data and etcd.log

	t       testing.TB
	cluster *Cluster
	version Version
	binary  string
	host    *proctest.Host // nil if the member listens on loopback
	cert    proctest.Certificate
	joins   []string // flags for joining an existing cluster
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
	if err := m.begin(); err != nil {
		m.t.Fatalf("restart etcd: %v", err)
	}
}

// command returns a command that runs the etcd binary on the member's host.
func (m *Member) command(args ...string) *exec.Cmd {
	if m.host != nil {
		return m.host.Command(m.binary, args...)
	}
	return exec.Command(m.binary, args...)
}

func (m *Member) begin() error {
	cmd := m.command(append(m.args(), m.joins...)...)
	out, err := os.OpenFile(m.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close() //nolint:errcheck // the child process has its own descriptor
	cmd.Stdout, cmd.Stderr = out, out
	return m.Begin(cmd)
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
		m.t.Logf("end of the log of etcd member %s:\n%s", m.Name, proctest.Tail(m.logFile()))
	}
}

func (m *Member) data() string    { return filepath.Join(m.Dir, "data") }
func (m *Member) logFile() string { return filepath.Join(m.Dir, "etcd.log") }
