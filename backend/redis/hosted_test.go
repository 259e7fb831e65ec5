package redis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/backendtest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// startOneShard starts a cluster of one node, which rejects commands that span hash slots.
func startOneShard(t *testing.T) *proctest.Redis {
	t.Helper()
	_, bus, _ := net.SplitHostPort(proctest.QuietAddr(t))
	r := proctest.StartRedis(t, "--cluster-enabled", "yes", "--cluster-port", bus)
	serveAllSlots(t, r)
	return r
}

// serveAllSlots makes a cluster node the only shard.
func serveAllSlots(t *testing.T, r *proctest.Redis) {
	t.Helper()
	admin := raw(t, r)
	if err := admin.ClusterAddSlotsRange(t.Context(), 0, slots-1).Err(); err != nil {
		t.Fatal(err)
	}
	waitfor.Success(t, "the cluster serves its slots", func() error { return admin.Del(t.Context(), "any").Err() })
}

// With the OSS Cluster API, Azure announces its nodes by IP address, but its certificate names the host.
func TestClusterThatAnnouncesIPAddresses(t *testing.T) {
	ca := proctest.NewAuthority(t)
	_, bus, _ := net.SplitHostPort(proctest.QuietAddr(t))
	r, addr := proctest.StartTLSRedis(t, ca, ca.Sign("localhost", tomorrow()), "--tls-auth-clients", "no",
		"--cluster-enabled", "yes", "--cluster-port", bus, "--tls-cluster", "yes", "--cluster-announce-ip", "127.0.0.1")
	serveAllSlots(t, r)
	_, port, _ := net.SplitHostPort(addr)
	url := "redis+cluster://localhost:" + port + "?tls=true&tls_ca=" + ca.File

	others := goleak.IgnoreCurrent()
	if _, err := tryOpen(t.Context(), url); err == nil || !strings.Contains(err.Error(), "tls_server_name=") {
		t.Errorf("without tls_server_name: got %v, want an error that names the parameter", err)
	}
	waitfor.Success(t, "go-redis has stopped dialing", func() error { return goleak.Find(others) })

	s, err := tryOpen(t.Context(), url+"&tls_server_name=localhost")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	apply(t, s)
}

// openRenamed opens a store whose connections are of type [renamingConn].
func openRenamed(ctx context.Context, url, from, to string) (*Store, error) {
	settings, err := ParseURL(url)
	if err != nil {
		return nil, err
	}
	settings.Timeout = waitfor.Limit / 2
	settings.Server.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return renamingConn{conn, from, to}, err
	}
	return New(ctx, settings)
}

// openSharded imitates a sharded server behind one endpoint, by hiding that r is a cluster node.
func openSharded(ctx context.Context, r *proctest.Redis, prefix string) (*Store, error) {
	return openRenamed(ctx, r.URL("prefix="+prefix), "_mode:cluster", "_mode:proxied")
}

func TestRelease_ContractOnShardedEndpoint(t *testing.T) {
	t.Parallel()
	r := startOneShard(t)
	var count atomic.Int64
	backendtest.Run(t, func(*testing.T) backendtest.Place {
		prefix := fmt.Sprintf("place%d", count.Add(1))
		return backendtest.Place{
			Connect: func(ctx context.Context) (core.Store, error) { return openSharded(ctx, r, prefix) },
			Empty:   func(ctx context.Context) error { return erase(ctx, r, prefix) },
		}
	})
}

func TestShardedEndpoint(t *testing.T) {
	t.Parallel()
	sharded, plain := startOneShard(t), proctest.StartRedis(t)
	s, err := openSharded(t.Context(), sharded, "new")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	createAll(t, s)
	copyKeys(t, sharded, plain, "new:*")
	if n := len(listAll(t, open(t, plain.URL("prefix=new")), core.ListQuery{Limit: 1000})); n != shards {
		t.Errorf("a copy on an unsharded server has %d of %d records", n, shards)
	}

	createAll(t, open(t, plain.URL("prefix=old")))
	if n, err := raw(t, plain).Exists(t.Context(), "old:{7}:state").Result(); n != 1 {
		t.Errorf("the key names on an unsharded server have changed: %v", err)
	}
	copyKeys(t, plain, sharded, "old:*")
	if _, err := openSharded(t.Context(), sharded, "old"); !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), "belfry migrate") {
		t.Errorf("opening a store that was sharded later: %v", err)
	}
}

func copyKeys(t *testing.T, from, to *proctest.Redis, pattern string) {
	t.Helper()
	source, target := raw(t, from), raw(t, to)
	for _, key := range source.Keys(t.Context(), pattern).Val() {
		if err := target.Restore(t.Context(), key, 0, source.Dump(t.Context(), key).Val()).Err(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestClusterNodeNeedsClusterURL(t *testing.T) {
	for _, text := range []string{"redis_mode:cluster", "server_mode:cluster"} {
		f := serverInfo{info: parseInfo(text + "\naof_enabled:1")}
		if err := new(Store).checkServer(f); err == nil || !strings.Contains(err.Error(), "redis+cluster://") {
			t.Errorf("%s with a single server's URL: %v", text, err)
		}
		if err := (&Store{layout: layout{cluster: true}}).checkServer(f); err != nil {
			t.Errorf("%s with a cluster's URL: %v", text, err)
		}
	}
}

func TestHostedServersWithoutAOF(t *testing.T) {
	for _, tc := range []struct {
		os, replicas, remedy string
		severe               bool
	}{
		{"Amazon ElastiCache", "0", "add a replica", true},
		{"Amazon ElastiCache", "1", "Multi-AZ", false},
		{"Amazon MemoryDB", "0", "", false},
		{"Linux", "0", "the service's settings", true},
		{"Linux", "1", "the service's settings", false},
	} {
		info := map[string]string{"os": tc.os, "role": "master", "aof_enabled": "0", "connected_slaves": tc.replicas}
		f, found := findingFor(serverFindings(serverInfo{info: info, unavailable: []string{"CONFIG GET"}}), "appendonly")
		if found != (tc.remedy != "") || f.Severe != tc.severe || !strings.Contains(f.Remedy, tc.remedy) {
			t.Errorf("%s with %s replicas: %+v", tc.os, tc.replicas, f)
		}
	}
}

// logTo returns a context whose stores log to a buffer.
func logTo(t *testing.T, log *bytes.Buffer) context.Context {
	t.Helper()
	return backend.WithLogger(t.Context(), slog.New(slog.NewTextHandler(log, nil)))
}

func TestConstantRunIDIsReported(t *testing.T) {
	r := proctest.StartRedis(t)
	id := parseInfo(raw(t, r).Info(t.Context()).Val())["run_id"]
	var log bytes.Buffer
	s, err := openRenamed(logTo(t, &log), r.URL(""), id, fmt.Sprintf("%-*s", len(id), "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	apply(t, s, create("a", epochDay, "one"))
	if found := settingsOf(check(t, s)); !slices.Contains(found, "run_id") || !strings.Contains(log.String(), "run_id") {
		t.Errorf("the findings are %v, and the log is %q", found, &log)
	}
}

func TestDeniedChannelsAreReported(t *testing.T) {
	r := proctest.StartRedis(t)
	for _, tc := range []struct {
		rules         string
		found, logged bool
	}{
		{"", false, false},
		{"resetchannels", true, true},
		{"resetchannels &belfry:{meta}:feed", true, true},
		{"-publish", true, true},
		{"-subscribe", true, false},
	} {
		if err := raw(t, r).ACLSetUser(t.Context(), "pod", append(aclRule("belfry"), strings.Fields(tc.rules)...)...).Err(); err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		s, err := tryOpen(logTo(t, &log), "redis://pod:secret@"+r.Addr)
		if err != nil {
			t.Fatal(err)
		}
		_, found := findingFor(check(t, s), "channels")
		if err := s.Close(); err != nil || found != tc.found || strings.Contains(log.String(), "&belfry:{meta}:feed*") != tc.logged {
			t.Errorf("%q: finding %v, log %q, error %v", tc.rules, found, &log, err)
		}
	}
}
