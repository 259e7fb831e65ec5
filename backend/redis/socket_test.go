package redis

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A server that closes idle TLS connections must not fail any call, however the store connects.
func TestClosedTLSConnectionsAreReplaced(t *testing.T) {
	t.Parallel()
	ca := proctest.NewAuthority(t)
	start := func(t *testing.T, args ...string) (*proctest.Redis, Settings) {
		t.Helper()
		r, addr := proctest.StartTLSRedis(t, ca, ca.Sign("127.0.0.1", tomorrow()), append(args, "--tls-auth-clients", "no")...)
		return r, parse(t, "rediss://"+addr+"?tls_ca="+ca.File)
	}
	for name, connect := range map[string]func(*testing.T) (*proctest.Redis, Settings){
		"URL": func(t *testing.T) (*proctest.Redis, Settings) { t.Helper(); return start(t) },
		"FromClient": func(t *testing.T) (*proctest.Redis, Settings) {
			t.Helper()
			r, settings := start(t)
			client := goredis.NewClient(settings.Server)
			defer client.Close()
			settings, err := FromClient(client)
			if err != nil {
				t.Fatal(err)
			}
			return r, settings
		},
		"Cluster": func(t *testing.T) (*proctest.Redis, Settings) {
			t.Helper()
			_, bus, _ := net.SplitHostPort(proctest.QuietAddr(t))
			r, settings := start(t, "--cluster-enabled", "yes", "--cluster-port", bus, "--tls-cluster", "yes", "--cluster-announce-ip", "127.0.0.1")
			serveAllSlots(t, r)
			return r, parse(t, "redis+cluster://"+settings.Server.Addr+"?tls=true&tls_ca="+ca.File)
		},
		"Sentinel": func(t *testing.T) (*proctest.Redis, Settings) {
			t.Helper()
			r, settings := start(t)
			sentinel, primary := proctest.StartSentinel(t, r.Addr), settings.Server.Addr
			settings.Sentinel = &Sentinel{Master: "bells", Addresses: []string{sentinel}}
			settings.Sentinel.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr == sentinel {
					return new(net.Dialer).DialContext(ctx, network, addr)
				}
				return (&tls.Dialer{Config: settings.Server.TLSConfig}).DialContext(ctx, network, primary)
			}
			return r, settings
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, settings := connect(t)
			s := openWith(t, settings)
			for round := range 2 {
				if s.layout.cluster {
					suspendEpochChecks(s) // their calls could be in flight when the connections close
				}
				apply(t, s)
				apply(t, s, create(fmt.Sprint("key", round), epochDay, "one"))
				if _, err := s.OpenSession(t.Context(), core.Session{ID: fmt.Sprint("pod", round), TTL: waitfor.Limit}); err != nil {
					t.Fatal(err)
				}
				if got := r.Command("CLIENT KILL TYPE normal"); !strings.HasPrefix(got, ":") || strings.HasPrefix(got, ":0") {
					t.Fatalf("the server closed %q connections", got)
				}
			}
		})
	}
}
