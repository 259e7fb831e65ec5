package redis

import (
	"bytes"
	"net"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestMayEvict(t *testing.T) {
	for policy, want := range map[string]bool{
		"noeviction": false, "volatile-lru": false, "volatile-lrm": false, "volatile-lfu": false, "volatile-random": false, "volatile-ttl": false,
		"allkeys-lru": true, "allkeys-lrm": true, "optimistic-volatile": true, "eviction": true, "volatile-then-all": true,
	} {
		if got := mayEvict(policy); got != want {
			t.Errorf("mayEvict(%q) = %v", policy, got)
		}
	}
}

// A renamingConn replaces a text in the server's replies with another text of the same length.
type renamingConn struct {
	net.Conn

	from, to string
}

func (c renamingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	copy(p, bytes.ReplaceAll(p[:n], []byte(c.from), []byte(c.to)))
	return n, err
}

func TestUnknownEvictionPolicyIsRefused(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, from, to, want string
		args                 []string
		severe               bool // after the user has accepted the policy
	}{
		{"another name", "allkeys-lru", "make-a-room", "make-a-room is unknown", nil, true},
		{"only in CONFIG GET", "maxmemory_policy", "some_other_field", "allkeys-lru lets", nil, true},
		{"hidden", "maxmemory_policy", "some_other_field", "not reported", []string{"--rename-command", "CONFIG", ""}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := proctest.StartRedis(t, append(tc.args, "--maxmemory-policy", "allkeys-lru")...)
			connect := func(query string) (*Store, error) {
				return openRenamed(t.Context(), r.URL(query), tc.from, tc.to)
			}
			if _, err := connect(""); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("open: %v, want an error with %q", err, tc.want)
			}

			s, err := connect("unsafe=maxmemory-policy")
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			if f, _ := findingFor(check(t, s), "maxmemory-policy"); f.Severe != tc.severe || !strings.Contains(f.Problem, tc.want) {
				t.Errorf("the finding is %+v, want one with %q and Severe set to %v", f, tc.want, tc.severe)
			}
		})
	}
}
