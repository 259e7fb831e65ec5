package bench

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// etcdForTest opens a target on the etcd cluster at url.
func etcdForTest(t *testing.T, url string) *etcdTarget {
	t.Helper()
	s, err := openTarget(t.Context(), &Config{Address: url}, "bench-x1", &Workload{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.close() })
	return s.(*etcdTarget) //nolint:forcetypeassert // the URL scheme determines the type
}

// TestRelease_EtcdReadings checks that two readings differ by exactly the calls made between them.
func TestRelease_EtcdReadings(t *testing.T) {
	t.Parallel()
	server := etcdtest.Start(t, etcdtest.Options{})
	s := etcdForTest(t, server.URL(""))
	read := func() Reading {
		r, err := s.meter().Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	client := server.Client(t)
	if _, err := client.Get(t.Context(), "x"); err != nil { // connect before the first reading
		t.Fatal(err)
	}
	first := read()
	if d := read().minus(first); d.BytesIn != 0 || d.BytesOut != 0 || len(d.Commands) > 0 || d.Scripts != 0 || d.CPU < 0 {
		t.Errorf("a reading includes its own cost: %+v", d)
	}
	_, err := client.Txn(t.Context()).If(clientv3.Compare(clientv3.CreateRevision("a"), "=", 0)).
		Then(clientv3.OpPut("a", "1"), clientv3.OpPut("b", "2"), clientv3.OpGet("c")).Commit()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Delete(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	d := read().minus(first)
	for name, want := range map[string]int64{"Txn": 1, "DeleteRange": 1, "put": 2, "delete": 1} {
		if d.Commands[name] != want {
			t.Errorf("%s was counted %d times, want %d", name, d.Commands[name], want)
		}
	}
	if d.Scripts != 1 || d.BytesIn < 20 || d.BytesOut < 20 || d.CPU < 0 || first.CPU <= 0 {
		t.Errorf("%+v after %+v", d, first)
	}
}

func TestRelease_EtcdFacts(t *testing.T) {
	t.Parallel()
	server := etcdtest.Start(t, etcdtest.Options{Members: 3, Args: []string{"--quota-backend-bytes", "16777216"}})
	s := etcdForTest(t, "etcd://"+server.Members[0].Addr+","+server.Members[1].Addr)
	facts, err := s.Facts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	told := map[string]string{}
	for _, f := range facts {
		told[f.Name] = f.Value
	}
	if !strings.HasPrefix(told["etcd_version"], "3.") || told["members"] != "3" || !strings.HasPrefix(told["measured"], "2 ") || told["quota"] != "16.0 MiB" ||
		!strings.HasSuffix(told["fsync"], "s on average") || !strings.HasSuffix(told["db"], "MiB") {
		t.Errorf("%v", facts)
	}
	unsafe := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	facts, err = etcdForTest(t, unsafe.URL("")).Facts(t.Context())
	if err != nil || facts[2] != (figure.Fact{Name: "fsync", Value: "off"}) {
		t.Errorf("%v, %v", facts, err)
	}
}

// TestRelease_EtcdPrefix checks that a run gets its own prefix below the address's prefix and deletes only
// those keys.
func TestRelease_EtcdPrefix(t *testing.T) {
	t.Parallel()
	server := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	for address, want := range map[string]string{
		server.URL(""):                  server.URL("prefix=belfry%2Fbench-x1"),
		server.URL("") + "/mine":        server.URL("prefix=mine%2Fbench-x1"),
		server.URL("timeout=5s"):        server.URL("prefix=belfry%2Fbench-x1&timeout=5s"),
		server.URL("prefix=a/b"):        server.URL("prefix=a%2Fb%2Fbench-x1"),
		"ETCD://" + server.URL("")[7:]:  "ETCD://" + server.URL("prefix=belfry%2Fbench-x1")[7:],
		server.URL("max_txn_ops=128"):   server.URL("max_txn_ops=128&prefix=belfry%2Fbench-x1"),
		server.URL("") + "/?timeout=1s": server.URL("prefix=belfry%2Fbench-x1&timeout=1s"),
	} {
		if got := etcdForTest(t, address).address(); got != want {
			t.Errorf("%s: %s, want %s", address, got, want)
		}
	}
	for _, bad := range []string{server.URL("timeout=5"), server.URL("prefix=" + strings.Repeat("x", 60))} {
		if _, err := openTarget(t.Context(), &Config{Address: bad}, "bench-x1", &Workload{}); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%s: %v", bad, err)
		}
	}
	client := server.Client(t)
	keys := []string{"belfry/bench-x1/r/a", "belfry/bench-x1/zz", "belfry/bench-x10", "belfry/bench-x1", "belfry/bench-x2/r/a"}
	for _, k := range keys {
		if _, err := client.Put(t.Context(), k, "v"); err != nil {
			t.Fatal(err)
		}
	}
	for range etcdPage + 10 { // more than one page
		if _, err := client.Put(t.Context(), "belfry/bench-x1/p/"+time.Now().Format(time.RFC3339Nano), "v"); err != nil {
			t.Fatal(err)
		}
	}
	if err := etcdForTest(t, server.URL("")).clean(t.Context()); err != nil {
		t.Fatal(err)
	}
	left, err := client.Get(t.Context(), "belfry", clientv3.WithPrefix())
	if err != nil || len(left.Kvs) != 3 {
		t.Errorf("%d keys are left, want 3: %v, %v", len(left.Kvs), left, err)
	}
}

func TestParseEtcdMetrics(t *testing.T) {
	t.Parallel()
	m, err := parseMetrics(strings.NewReader("# HELP x y\nprocess_cpu_seconds_total 1.5\nx{a=\"1\",b=\"two\"} 3\nx{a=\"2\",b=\"two\"} 4e1\n"))
	if err != nil || m.sum("x") != 43 || m.label("x", "b") != "two" || m.label("x", "c") != "" || m.fsync() != "off" {
		t.Errorf("%v, %v", m, err)
	}
	for _, bad := range []string{"", "x 3\n", "process_cpu_seconds_total some\n", "<html> </html>\n"} {
		if _, err := parseMetrics(strings.NewReader(bad)); err == nil {
			t.Errorf("%q was accepted as metrics", bad)
		}
	}
	s := httptest.NewServer(http.NotFoundHandler())
	defer s.Close()
	if _, err := readMetrics(t.Context(), s.Client(), s.URL); err == nil || !strings.Contains(err.Error(), "404") {
		t.Errorf("%v", err)
	}
}

// TestRelease_RunOnEtcd runs a complete benchmark and checks that it leaves no keys behind.
func TestRelease_RunOnEtcd(t *testing.T) {
	t.Parallel()
	server := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	rep := runPatiently(t, configForTest(server.URL("")), workloadForTest())
	m := rep.Measures()
	m[figure.Early] = 0 // etcd has no clock, so a handler may start up to 20 ms early
	checkTriggers(t, m, 60)
	c := &rep.Cost
	if c.StoreCPUSeconds == nil || *c.StoreCPUSeconds < 0 || c.Server == nil ||
		punctual(m) && (c.Server.Scripts < 1 || c.Server.ByCommand["put"] < int64(rep.Triggers.Executions)) {
		t.Errorf("cost %+v", c)
	}
	left, err := server.Client(t).Get(t.Context(), "belfry/bench-", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil || len(left.Kvs) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
