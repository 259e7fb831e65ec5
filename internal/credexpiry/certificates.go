package credexpiry

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Certificates collects the certificates on which some connections depend. The zero value is empty.
type Certificates struct{ list []certificate }

type certificate struct {
	*x509.Certificate

	description string
}

// AddServer adds the certificate that a server has presented, and its issuers.
func (c *Certificates) AddServer(name string, state *tls.ConnectionState) {
	chain := state.PeerCertificates // the only chain if the client skips verification
	if len(state.VerifiedChains) > 0 {
		// A cross-signed certificate stays valid as long as any of its chains does.
		chain = slices.MaxFunc(state.VerifiedChains, func(a, b []*x509.Certificate) int { return chainEnd(a).Compare(chainEnd(b)) })
	}
	c.addChain("the certificate of "+name, chain)
}

func chainEnd(chain []*x509.Certificate) time.Time {
	return slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}

// AddClient adds the client certificates of config, which may be nil.
func (c *Certificates) AddClient(config *tls.Config) {
	if config == nil {
		return
	}
	pairs := config.Certificates
	if config.GetClientCertificate != nil {
		pair, err := config.GetClientCertificate(&tls.CertificateRequestInfo{Version: tls.VersionTLS13})
		if err != nil || pair == nil {
			return // the next connection reports the error
		}
		pairs = []tls.Certificate{*pair}
	}
	for i := range pairs {
		chain, err := x509.ParseCertificates(slices.Concat(pairs[i].Certificate...))
		if err == nil {
			c.addChain("the client certificate", chain)
		}
	}
}

// addChain skips known certificates, because servers usually share their issuers.
func (c *Certificates) addChain(description string, chain []*x509.Certificate) {
	for i, cert := range chain {
		if slices.ContainsFunc(c.list, func(known certificate) bool { return known.Equal(cert) }) {
			continue
		}
		entry := certificate{cert, description}
		if i > 0 {
			entry.description = "a CA certificate that signs " + description
		}
		c.list = append(c.list, entry)
	}
}

// A Server is a TLS server whose certificate [Certificates.Probe] reads.
type Server struct {
	Name string
	Dial func(context.Context) (net.Conn, error) // returns a connection that has the methods of a tls.Conn
}

// Probe connects to the servers concurrently and adds their certificates. It needs new connections,
// because an open one still shows the old certificate after a renewal. It skips a server that does
// not complete the handshake within the timeout, since other checks report unreachable servers.
func (c *Certificates) Probe(ctx context.Context, timeout time.Duration, servers []Server) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	states := make([]tls.ConnectionState, len(servers))
	var probes sync.WaitGroup
	for i, server := range servers {
		probes.Go(func() { states[i] = handshake(ctx, server) })
	}
	probes.Wait()
	for i, server := range servers {
		c.AddServer(server.Name, &states[i])
	}
}

// handshake returns the zero state if it fails.
func handshake(ctx context.Context, server Server) tls.ConnectionState {
	conn, err := server.Dial(ctx)
	if err != nil {
		return tls.ConnectionState{}
	}
	defer conn.Close()
	secure, ok := conn.(interface {
		HandshakeContext(ctx context.Context) error
		ConnectionState() tls.ConnectionState
	})
	if !ok || secure.HandshakeContext(ctx) != nil {
		return tls.ConnectionState{}
	}
	return secure.ConnectionState()
}

// Findings returns a finding for each certificate that expires [Soon]. It is severe if the
// certificate has expired.
func (c *Certificates) Findings(now time.Time) []core.Finding {
	var found []core.Finding
	for _, cert := range c.list {
		if !Soon(cert.NotBefore, cert.NotAfter, now) {
			continue
		}
		description := cert.description
		if cert.Subject.CommonName != "" {
			description += fmt.Sprintf(" (%q)", cert.Subject.CommonName)
		}
		found = append(found, core.Finding{
			Severe:  !now.Before(cert.NotAfter),
			Setting: "certificate",
			Problem: description + " " + Describe(cert.NotAfter, now),
			Remedy:  "renew the certificate, because new connections fail once it has expired",
		})
	}
	return found
}
