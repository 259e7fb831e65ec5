package redis

import (
	"errors"
	"net"
	"slices"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestRelease_EndpointsOfNodes uses a cluster whose nodes advertise IPv6 addresses, and then only ports.
func TestRelease_EndpointsOfNodes(t *testing.T) {
	t.Parallel()
	if l, err := net.Listen("tcp", "[::1]:0"); err != nil {
		t.Skip("NOT TESTED: this machine has no IPv6 loopback")
	} else {
		_ = l.Close()
	}
	c := proctest.StartCluster(t, "--bind", "127.0.0.1", "::1", "--cluster-announce-ip", "::1")
	s := open(t, c.URL(""))
	createAll(t, s)
	port := func(addr string) string { _, p, _ := net.SplitHostPort(addr); return p }
	for i, kind := range []string{"ip", "unknown-endpoint"} {
		for _, r := range c.Primaries {
			config(t, r, "cluster-preferred-endpoint-type", kind)
		}
		s := open(t, "redis+cluster://[::1]:"+port(c.Primaries[0].Addr))
		tag := 10 + i
		from := slices.IndexFunc(c.Primaries, func(r *proctest.Redis) bool { return port(r.Addr) == port(s.current().of(tag).addr) })
		c.Migrate(slotOf(tag), c.Primaries[from], c.Primaries[(from+1)%len(c.Primaries)], func() {
			if got := get(t, s, keyPerShard()[tag]); string(got.State) != "one" { // redirected by ASK
				t.Errorf("%s: in the midst of a migration the record is %+v", kind, got)
			}
		})
		apply(t, s, update(get(t, s, keyPerShard()[tag]), epochDay, "two")) // redirected by MOVED
		if n := len(listAll(t, s, core.ListQuery{Limit: 1000})); n != shards {
			t.Errorf("%s: %d records are listed", kind, n)
		}
	}
}

// An answer is a fake Redis error reply.
type answer string

func (a answer) Error() string { return string(a) }
func (answer) RedisError()     {}

var _ goredis.Error = answer("")

func TestRedirection(t *testing.T) {
	for _, tc := range []struct{ says, code, to string }{
		{"MOVED 42 10.0.0.1:7000", "MOVED", "10.0.0.1:7000"},
		{"ASK 42 ::1:7000", "ASK", "[::1]:7000"},
		{"ASK 42 [fd00::2]:7000", "ASK", "[fd00::2]:7000"},
		{"MOVED 42 node.example:7000", "MOVED", "node.example:7000"},
		{"MOVED 42 :7000", "MOVED", "home:7000"},
		{"MOVED 42 ?:7000", "MOVED", "home:7000"},
		{"MOVED 42 10.0.0.1:7000", "ASK", ""},
		{"MOVED 42", "MOVED", ""},
	} {
		to, ok := redirection(answer(tc.says), tc.code, "home:1")
		if to != tc.to || ok != (tc.to != "") {
			t.Errorf("%s leads to %q, %v", tc.says, to, ok)
		}
	}
	if _, ok := redirection(errors.New("MOVED 42 a:1"), "MOVED", "home:1"); ok {
		t.Error("what no server said leads somewhere")
	}
}

func TestErrorCode(t *testing.T) {
	for says, want := range map[string]string{
		"OOM command not allowed when used memory > 'maxmemory'.":                                                                   "OOM",
		"ERR Error running script (call to f_1): @user_script:32: @user_script: 32: -OOM command not allowed when used memory > 1.": "OOM",
		"ERR unknown command 'INFO'": "ERR",
	} {
		if got := errorCode(answer(says)); got != want {
			t.Errorf("%q has the code %q", says, got)
		}
	}
}
