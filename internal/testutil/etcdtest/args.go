package etcdtest

import (
	"net"
	"slices"
	"time"

	"github.com/belfry-io/belfry/internal/localserver"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// assignAddrs chooses the member's addresses and, if the cluster uses TLS, signs its certificate.
func (m *Member) assignAddrs() {
	t, o := m.t, &m.cluster.o
	t.Helper()
	if m.host != nil {
		m.Addr, m.PeerAddr = net.JoinHostPort(m.host.Addr, "2379"), net.JoinHostPort(m.host.Addr, "2380")
	} else {
		m.Addr, m.PeerAddr = proctest.QuietAddr(t), proctest.QuietAddr(t)
	}
	if o.Authority == nil {
		return
	}
	host, _, err := net.SplitHostPort(m.Addr)
	if err != nil {
		t.Fatal(err)
	}
	m.cert = o.Authority.Sign(host, time.Now().Add(time.Hour))
}

// args returns the member's command-line flags. The timeouts are short enough for tests and long
// enough for a busy machine.
func (m *Member) args() []string {
	e := m.cluster
	election := "1000" // in milliseconds
	if e.o.Steady {
		election = "6000"
	}
	args := slices.Concat(m.identityArgs(), localserver.EtcdListenArgs(e.scheme("http")+m.Addr, m.peer().URL), e.tlsArgs(m))
	args = append(args, "--logger", "zap", "--log-outputs", "stderr", "--heartbeat-interval", "100", "--election-timeout", election)
	if m.learner {
		args = append(args, "--initial-cluster-state", "existing")
	}
	if e.o.NoFsync {
		args = append(args, "--unsafe-no-fsync")
	}
	return append(args, e.o.Args...)
}

func (e *Cluster) tlsArgs(m *Member) []string {
	if e.o.Authority == nil {
		return nil
	}
	shown := m.cert
	if e.o.Certificate != (proctest.Certificate{}) {
		shown = e.o.Certificate
	}
	args := []string{
		"--cert-file", shown.Cert, "--key-file", shown.Key, "--peer-cert-file", m.cert.Cert, "--peer-key-file", m.cert.Key,
		"--peer-trusted-ca-file", e.o.Authority.File, "--peer-client-cert-auth",
	}
	if e.o.ClientCerts {
		args = append(args, "--trusted-ca-file", e.o.Authority.File, "--client-cert-auth")
	}
	return args
}

// identityArgs returns the flags that identify the member and its cluster.
func (m *Member) identityArgs() []string {
	var all []localserver.EtcdPeer
	for _, other := range m.cluster.Members {
		all = append(all, other.peer())
	}
	if m.learner {
		all = append(all, m.peer())
	}
	return localserver.EtcdMemberArgs(m.Dir, m.peer(), all)
}

func (m *Member) peer() localserver.EtcdPeer {
	return localserver.EtcdPeer{Name: m.Name, URL: m.cluster.scheme("http") + m.PeerAddr}
}

// scheme returns the URL prefix for name, with an "s" appended if the cluster uses TLS.
func (e *Cluster) scheme(name string) string {
	if e.o.Authority != nil {
		name += "s"
	}
	return name + "://"
}

func (e *Cluster) endpoints() []string {
	var all []string
	for _, m := range e.Members {
		all = append(all, m.Addr)
	}
	return all
}
