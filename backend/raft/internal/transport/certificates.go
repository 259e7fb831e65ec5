package transport

import (
	"context"
	"net"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/credexpiry"
)

// CertificateFindings reports the expiring TLS certificates of this client and of the members at
// addrs. A certificate that is derived from a shared secret does not expire.
func (c *Client) CertificateFindings(ctx context.Context, timeout time.Duration, addrs []string) []core.Finding {
	if c.security.files == nil {
		return nil
	}
	var servers []credexpiry.Server
	for _, addr := range addrs {
		dial := func(ctx context.Context) (net.Conn, error) { return c.security.dial(ctx, c.network, addr) }
		servers = append(servers, credexpiry.Server{Name: "the Raft member at " + addr, Dial: dial})
	}

	var certificates credexpiry.Certificates
	certificates.Probe(ctx, timeout, servers)
	certificates.AddClient(c.security.client)
	return certificates.Findings(time.Now())
}
