package etcdtest

import (
	"net"
	"strings"
	"time"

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
	client, peer := e.scheme("http")+m.Addr, e.scheme("http")+m.PeerAddr
	election := "1000" // in milliseconds
	if e.o.Steady {
		election = "6000"
	}
	args := []string{
		"--name", m.Name, "--data-dir", m.data(), "--logger", "zap", "--log-outputs", "stderr",
		"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
		"--initial-advertise-peer-urls", peer, "--initial-cluster", e.initial(), "--initial-cluster-token", etcdToken,
		"--heartbeat-interval", "100", "--election-timeout", election,
	}
	args = append(args, e.tlsArgs(m)...)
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

// initial returns the value of the --initial-cluster flag.
func (e *Cluster) initial() string {
	var all []string
	for _, m := range e.Members {
		all = append(all, m.Name+"="+e.scheme("http")+m.PeerAddr)
	}
	return strings.Join(all, ",")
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
