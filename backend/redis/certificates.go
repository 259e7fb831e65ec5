package redis

import (
	"context"
	"net"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/credexpiry"
)

// certificateFindings reports the expiring TLS certificates of the primaries, the sentinels and this client.
func (s *Store) certificateFindings(ctx context.Context, primaries []serverInfo) []core.Finding {
	var servers []credexpiry.Server
	add := func(name string, o *goredis.Options) {
		if o.TLSConfig == nil {
			return
		}
		dial := func(ctx context.Context) (net.Conn, error) { return dialerOf(o)(ctx, "tcp", o.Addr) }
		servers = append(servers, credexpiry.Server{Name: name, Dial: dial})
	}
	for _, primary := range primaries {
		o := s.settings.nodeOptions(primary.node)
		add("Redis at "+o.Addr, o)
	}
	if sentinel := s.settings.Sentinel; sentinel != nil {
		for _, addr := range sentinel.Addresses {
			add("the sentinel at "+addr, &goredis.Options{Addr: addr, Dialer: sentinel.dial, DialTimeout: s.settings.Timeout, TLSConfig: sentinel.TLS})
		}
	}

	var certificates credexpiry.Certificates
	certificates.Probe(ctx, s.settings.Timeout, servers)
	certificates.AddClient(s.settings.Server.TLSConfig)
	return certificates.Findings(time.Now())
}
