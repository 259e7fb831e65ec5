package redis

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// findingFor returns the finding for a setting, if there is one.
func findingFor(found []core.Finding, setting string) (core.Finding, bool) {
	i := slices.IndexFunc(found, func(f core.Finding) bool { return f.Setting == setting })
	if i < 0 {
		return core.Finding{}, false
	}
	return found[i], true
}

func check(t *testing.T, s *Store) []core.Finding {
	t.Helper()
	found, err := s.Check(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if slices.Contains(settingsOf(found), "WITHOUT PROBLEM OR REMEDY:") {
		t.Errorf("findings are %+v", found)
	}
	return found
}

// TestMemoryNearItsLimit lowers a real server's maxmemory step by step toward its memory use.
func TestMemoryNearItsLimit(t *testing.T) {
	r := proctest.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always")
	s := open(t, r.URL(""))
	used := func() float64 {
		text, err := raw(t, r).Info(t.Context(), "memory").Result()
		if err != nil {
			t.Fatal(err)
		}
		f := serverInfo{info: parseInfo(text)}
		return f.number("used_memory")
	}
	for _, tc := range []struct {
		part            float64 // fraction of the limit that is in use
		reported, limit bool
	}{{0.5, false, false}, {0.88, true, false}, {1.2, true, true}} {
		if err := raw(t, r).ConfigSet(t.Context(), "maxmemory", fmt.Sprintf("%.0f", used()/tc.part)).Err(); err != nil {
			t.Fatal(err)
		}
		f, reported := findingFor(check(t, s), "maxmemory")
		if reported != tc.reported || f.Severe != tc.limit {
			t.Errorf("%.0f%% in use: %+v", 100*tc.part, f)
		}
	}
}

// TestGrowingAppendOnlyFile checks the findings for a server that never rewrites its append-only
// file, and for a server that is close to maxclients.
func TestGrowingAppendOnlyFile(t *testing.T) {
	r := proctest.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0")
	s := open(t, r.URL(""))
	found := check(t, s)
	if f, reported := findingFor(found, "auto-aof-rewrite-percentage"); !reported || f.Severe || !strings.Contains(f.Problem, "MiB") {
		t.Errorf("findings are %+v", found)
	}
	config(t, r, "auto-aof-rewrite-percentage", "100")
	config(t, r, "maxclients", "3") // the store and the two calls of config each have a connection
	if got := settingsOf(check(t, s)); !slices.Equal(got, []string{"maxclients"}) {
		t.Errorf("findings are %v", got)
	}
}

// TestHealth uses fake INFO output for conditions that a test cannot produce on a real server.
func TestHealth(t *testing.T) {
	for _, tc := range []struct {
		info string
		want []string
	}{
		{"used_memory:85\ntotal_system_memory:100\nmaxmemory:0", []string{"maxmemory"}},
		{"used_memory:75\ntotal_system_memory:100\nmaxmemory:0", nil},
		{"used_memory:10\ntotal_system_memory:100\nmaxmemory:200", []string{"maxmemory"}},
		{"aof_enabled:1\naof_last_bgrewrite_status:err", []string{"aof_last_bgrewrite_status"}},
		{"aof_enabled:0\naof_last_bgrewrite_status:err\naof_delayed_fsync:99", nil},
		{"aof_enabled:1\naof_delayed_fsync:10\nlatest_fork_usec:499999", []string{"aof_delayed_fsync"}},
		{"latest_fork_usec:500000", []string{"latest_fork_usec"}},
		{"maxclients:100\nconnected_clients:79", nil},
		{"connected_slaves:2\nslave0:ip=::1,port=1,state=online,offset=5,lag=9\nslave1:ip=::1,port=2,state=online,offset=5,lag=10", []string{"replica [::1]:2"}},
		{"connected_slaves:1\nslave0:ip=127.0.0.1,port=1,state=wait_bgsave,offset=0,lag=0", []string{"replica 127.0.0.1:1"}},
		{"connected_slaves:1", nil},
	} {
		f := serverInfo{info: parseInfo(tc.info)}
		if got := settingsOf(append(healthFindings(f), replicaLagFindings(f)...)); !slices.Equal(got, tc.want) {
			t.Errorf("%q: findings are %v, want %v", tc.info, got, tc.want)
		}
	}
}

// TestAuthFindings checks that a server on a non-loopback address is reported unless it requires a
// password.
func TestAuthFindings(t *testing.T) {
	r := proctest.StartRedis(t, "--bind", "* -::*", "--protected-mode", "no")
	_, port, err := net.SplitHostPort(r.Addr)
	if err != nil {
		t.Fatal(err)
	}
	if f, reported := findingFor(check(t, open(t, r.URL(""))), "requirepass"); reported {
		t.Errorf("nobody else reaches loopback: %+v", f)
	}
	reachable := net.JoinHostPort(ownAddress(t), port)
	s := open(t, "redis://"+reachable)
	// The check omits the finding if its anonymous connection gets no reply within probeTimeout.
	awaitFinding := func(s *Store) (f core.Finding) {
		waitfor.Condition(t, "the missing password is reported", func() (reported bool) {
			f, reported = findingFor(check(t, s), "requirepass")
			return reported
		})
		return f
	}
	if f := awaitFinding(s); f.Severe || !strings.Contains(f.Problem, reachable) {
		t.Errorf("findings are %+v", f)
	}
	admin := raw(t, r)
	if err := admin.ACLSetUser(t.Context(), "pod", append(aclRule("belfry"), "+@all")...).Err(); err != nil {
		t.Fatal(err)
	}
	named := open(t, "redis://pod:secret@"+reachable)
	awaitFinding(named) // the pod sends a password, but the server does not require one
	if err := admin.ACLSetUser(t.Context(), "default", "off").Err(); err != nil {
		t.Fatal(err)
	}
	if f, reported := findingFor(check(t, named), "requirepass"); reported {
		t.Errorf("nobody is let in any more: %+v", f)
	}
}

// ownAddress returns a non-loopback address of this machine.
func ownAddress(t *testing.T) string {
	t.Helper()
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Is4() && !p.Addr().IsLoopback() {
			return p.Addr().String()
		}
	}
	t.Skip("NOT TESTED: this machine has no address but loopback's")
	return ""
}
