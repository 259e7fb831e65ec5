package etcd

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/credexpiry"
)

// certificateFindings reports the expiring TLS certificates of the endpoints and this client.
func (s *Store) certificateFindings(ctx context.Context) []core.Finding {
	if s.settings.TLS == nil {
		return nil
	}
	dialer := tls.Dialer{Config: s.settings.TLS.Clone()}
	dialer.Config.NextProtos = []string{"h2"} // as gRPC requests
	var servers []credexpiry.Server
	for _, addr := range s.settings.Endpoints {
		dial := func(ctx context.Context) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) }
		servers = append(servers, credexpiry.Server{Name: "etcd at " + addr, Dial: dial})
	}

	var certificates credexpiry.Certificates
	certificates.Probe(ctx, s.settings.Timeout, servers)
	certificates.AddClient(s.settings.TLS)
	return certificates.Findings(time.Now())
}
