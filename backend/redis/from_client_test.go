package redis

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A processHook is a go-redis hook for single commands.
type processHook func(ctx context.Context, cmd goredis.Cmder, next goredis.ProcessHook) error

func (processHook) DialHook(next goredis.DialHook) goredis.DialHook { return next }

func (h processHook) ProcessHook(next goredis.ProcessHook) goredis.ProcessHook {
	return func(ctx context.Context, cmd goredis.Cmder) error { return h(ctx, cmd, next) }
}

func (processHook) ProcessPipelineHook(next goredis.ProcessPipelineHook) goredis.ProcessPipelineHook {
	return next
}

// A dialLog is a dialer that records the addresses that it connects to.
type dialLog struct{ sync.Map }

func (d *dialLog) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	d.Store(addr, true)
	return new(net.Dialer).DialContext(ctx, network, addr)
}

func (d *dialLog) require(t *testing.T, addr string) {
	t.Helper()
	waitfor.Condition(t, "the program's dialer connects to "+addr, func() bool {
		_, ok := d.Load(addr)
		return ok
	})
}

// openWith opens a store and checks that it can write and read a record.
func openWith(t *testing.T, settings Settings) *Store {
	t.Helper()
	settings.Timeout, settings.Server.DialTimeout = longTimeout, longTimeout
	s, err := New(t.Context(), settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	apply(t, s, create("a", epochDay, "one"))
	if r := get(t, s, "a"); string(r.State) != "one" {
		t.Fatalf("the record is %+v", r)
	}
	return s
}

func TestFromClient(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	r.Command("ACL SETUSER app on >secret ~* &* +@all")
	var connects atomic.Int32
	var dials dialLog
	client := goredis.NewClient(&goredis.Options{
		Addr: r.Addr, DB: 3, ClientName: "shop", MaxRetries: 9, PoolSize: 1, Dialer: dials.dial, ReadTimeout: waitfor.Limit,
		CredentialsProvider: func() (string, string) { return "app", "secret" },
		OnConnect:           func(context.Context, *goredis.Conn) error { connects.Add(1); return nil },
	})
	defer client.Close()
	settings, err := FromClient(client)
	if err != nil {
		t.Fatal(err)
	}
	s := openWith(t, settings)
	dials.require(t, r.Addr)
	if info := s.current().nodes[0].client.Do(t.Context(), "client", "info").String(); !strings.Contains(info, "name=shop") ||
		!strings.Contains(info, "user=app") || !strings.Contains(info, "db=3") || connects.Load() == 0 {
		t.Errorf("after %d calls of OnConnect, the store's connection is %s", connects.Load(), info)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if o, used := client.Options(), client.PoolStats().Misses; o.MaxRetries != 9 || o.Protocol != 3 || used != 0 {
		t.Errorf("the store changed the client or took %d of its connections: %+v", used, o)
	}
	if n, err := client.DBSize(t.Context()).Result(); err != nil || n == 0 {
		t.Errorf("after the store is closed, the client finds %d keys: %v", n, err)
	}

	// The store outlives the client, and still checks the server's identity.
	settings.Prefix = "second"
	s = openWith(t, settings)
	if err := client.Close(); err != nil {
		t.Fatal(err)
	}
	stale := update(get(t, s, "a"), epochDay, "two")
	stale.Server = "another process"
	if a, err := s.Apply(t.Context(), []core.Op{stale}); err != nil || !errors.Is(a.Results[0].Err, core.ErrMoved) {
		t.Errorf("a write for another server: %+v, %v", a, err)
	}
}

func TestRelease_FromClusterClient(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t)
	var dials dialLog
	client := goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: []string{c.Primaries[0].Addr}, RouteRandomly: true, Dialer: dials.dial})
	defer client.Close()
	settings, err := FromClient(client)
	if err != nil {
		t.Fatal(err)
	}
	var instrumented atomic.Int32
	settings.Instrument = func(*goredis.Client) { instrumented.Add(1) }
	openWith(t, settings)
	for _, r := range c.Primaries {
		dials.require(t, r.Addr)
	}
	if n := int(instrumented.Load()); n < len(c.Primaries) {
		t.Errorf("%d pools are instrumented for %d nodes", n, len(c.Primaries))
	}
}

func TestRelease_FromFailoverOptions(t *testing.T) {
	t.Parallel()
	s := proctest.StartSteadySentinels(t, 0)
	var dials dialLog
	settings, err := FromFailoverOptions(&goredis.FailoverOptions{MasterName: "bells", SentinelAddrs: s.Addrs, ReplicaOnly: true, Dialer: dials.dial})
	if err != nil {
		t.Fatal(err)
	}
	openWith(t, settings)
	dials.require(t, s.Primary.Addr)
	for _, addr := range s.Addrs {
		dials.require(t, addr)
	}
}

func TestFromClientRefusals(t *testing.T) {
	t.Parallel()
	addrs := []string{proctest.StartRedis(t).Addr}
	failover := &goredis.FailoverOptions{MasterName: "bells", SentinelAddrs: addrs}
	custom := func(o *goredis.Options) *goredis.Client { o.Password = "secret"; return goredis.NewClient(o) }
	type wrapper struct{ goredis.UniversalClient }
	for want, client := range map[string]goredis.UniversalClient{
		"FromFailoverOptions": goredis.NewFailoverClient(failover),
		"ClusterSlots":        goredis.NewFailoverClusterClient(failover),
		"NewClient":           goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: addrs, NewClient: custom}),
		"no addresses":        goredis.NewClusterClient(&goredis.ClusterOptions{}),
		"Ring":                goredis.NewRing(&goredis.RingOptions{}),
		"underlying":          wrapper{goredis.NewClient(&goredis.Options{Addr: addrs[0]})},
	} {
		if _, err := FromClient(client); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%T: %v, want %q", client, err, want)
		}
		_ = client.Close()
	}
	for _, client := range []goredis.UniversalClient{nil, (*goredis.Client)(nil), (*goredis.ClusterClient)(nil)} {
		if _, err := FromClient(client); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("nil %T: %v", client, err)
		}
	}
	for _, o := range []*goredis.FailoverOptions{nil, {MasterName: "bells"}, {SentinelAddrs: addrs}} {
		if _, err := FromFailoverOptions(o); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

// TestHookCannotRepeatAWrite uses a hook that prints each command, as tracing hooks do, and that
// later also sends each write twice.
func TestHookCannotRepeatAWrite(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	settings := parse(t, r.URL(""))
	var repeat atomic.Bool
	var printed atomic.Value
	settings.Instrument = func(c *goredis.Client) {
		c.AddHook(processHook(func(ctx context.Context, cmd goredis.Cmder, next goredis.ProcessHook) error {
			if cmd.Name() == "evalsha" {
				printed.Store(cmd.String())
				if repeat.Load() {
					_ = next(ctx, cmd)
				}
			}
			return next(ctx, cmd)
		}))
	}
	s := openWith(t, settings)
	op := update(get(t, s, "a"), epochDay, "two")
	r.Command("CONFIG RESETSTAT")
	repeat.Store(true)
	a, err := s.Apply(t.Context(), []core.Op{op})
	repeat.Store(false)
	if err != nil || !errors.Is(a.Results[0].Err, core.ErrUncertain) {
		t.Errorf("a write whose reply the hook discarded: %+v, %v", a, err)
	}
	if stats := raw(t, r).Info(t.Context(), "commandstats").Val(); !strings.Contains(stats, "cmdstat_evalsha:calls=1,") {
		t.Errorf("the server did not run the write exactly once: %s", stats)
	}
	if line, _ := printed.Load().(string); !strings.Contains(line, " two ") {
		t.Errorf("the hook printed %q, want the record's state", line)
	}
}
