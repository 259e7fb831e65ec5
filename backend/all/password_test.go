package all_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/etcd"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
)

// parsers returns openers that only parse a URL. If it is valid, they fail as if its hosts were down.
func parsers() backend.Openers {
	parseRedis := parser(redis.ParseURL, func(s redis.Settings) []string { return append(s.Cluster, s.Server.Addr) })
	return backend.Openers{
		"memory": backend.As(memory.Open),
		"etcd":   parser(etcd.ParseURL, func(s etcd.Settings) []string { return s.Endpoints }),
		"raft":   parser(raft.ParseURL, func(s raft.Settings) []string { return s.Hosts }),
		"redis":  parseRedis, "rediss": parseRedis, "redis+cluster": parseRedis, "redis+sentinel": parseRedis, "unix": parseRedis,
	}
}

func parser[S any](parse func(string) (S, error), hosts func(S) []string) backend.Opener {
	return func(_ context.Context, address string) (core.Store, error) {
		settings, err := parse(address)
		if err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("cannot reach %v", hosts(settings))
	}
}

// TestMalformedURLShowsNoPassword combines every scheme with the ways to mistype a password. The
// parts of the password contain "leak".
func TestMalformedURLShowsNoPassword(t *testing.T) {
	t.Parallel()
	const host = "127.0.0.1:1"
	rests := []string{
		"leak@" + host, "leak:@" + host, ":leak", "u:leak", ":leak%40" + host, "u:leak:6379", host + ",password=leak",
	}
	for _, password := range []string{
		"leak?leak", "leak/leak", "leak#leak", "leak%zzleak", "leak leak", "leak://leak", "leak?leak=leak", "?leak=leak",
		"12?leak=leak", "12/leak", "12#leak?leak=leak", "leak@leak?leak=leak", "leak@leak/leak", "leak@leak,leak#leak",
	} {
		rests = append(rests, ":"+password+"@"+host, "u:"+password+"@"+host+"?timeout=1s")
	}

	openers := parsers()
	for _, scheme := range append(openers.Schemes(), "other://", "redis:", "redis:/", "") {
		for _, rest := range rests {
			address := scheme + rest
			if shown := backend.Redact(address); strings.Contains(shown, "leak") {
				t.Errorf("%s is shown as %s", address, shown)
			}
			if _, err := openers.Open(t.Context(), address); err == nil || strings.Contains(err.Error(), "leak") {
				t.Errorf("%s gives the error %v", address, err)
			}
		}
	}
}
