package redis

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/belfry-io/belfry/backend/backendtest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestRelease_ContractOverTLSWithLeastPrivileges runs the store contract over mutual TLS, as a user with
// the minimum permissions.
func TestRelease_ContractOverTLSWithLeastPrivileges(t *testing.T) {
	t.Parallel()
	ca := proctest.NewAuthority(t)
	r, addr := proctest.StartTLSRedis(t, ca, ca.Sign("127.0.0.1", tomorrow()))
	mine := ca.Sign("pod", tomorrow())
	admin := raw(t, r)
	var count atomic.Int64
	backendtest.Run(t, func(t *testing.T) backendtest.Place {
		prefix := fmt.Sprintf("place%d", count.Add(1))
		if err := admin.ACLSetUser(t.Context(), prefix, aclRule(prefix)...).Err(); err != nil {
			t.Fatal(err)
		}
		q := url.Values{"prefix": {prefix}, "tls_ca": {ca.File}, "tls_cert": {mine.Cert}, "tls_key": {mine.Key}}
		return backendtest.Place{
			Connect: func(ctx context.Context) (core.Store, error) {
				return tryOpen(ctx, "rediss://"+prefix+":secret@"+addr+"?"+q.Encode())
			},
			Empty: func(ctx context.Context) error { return erase(ctx, r, prefix) },
		}
	})
	text, err := admin.Info(t.Context(), "commandstats").Result()
	if err != nil {
		t.Fatal(err)
	}
	ran := parseInfo(text)
	for _, command := range aclCommands() {
		// Redis 6.2 keeps statistics only for whole commands, not for subcommands.
		whole, _, _ := strings.Cut(command, "|")
		if ran["cmdstat_"+command] == "" && ran["cmdstat_"+whole] == "" && !t.Failed() {
			t.Errorf("the rule allows %s, and nothing of the contract needs it", command)
		}
	}
}

// TestExtraPrivileges checks that Open names the missing permission when a setting needs more than
// the base ACL rule.
func TestExtraPrivileges(t *testing.T) {
	checkPrivileges(t, proctest.StartRedis(t), []privilegeCase{
		{"nothing", "", nil, nil},
		{"settings are not told", "", []string{"-config|get"}, nil},
		{"settings are not told, and demanded", "?durability=always", []string{"-config|get"}, []string{"CONFIG GET"}},
		{"no keys", "", []string{"resetkeys"}, []string{"docs/operations/redis.md"}},
		{"another database", "/1", nil, []string{"NOPERM", "select"}},
		{"another database, allowed", "/1", []string{"+select"}, nil},
		{"a name", "?client_name=pod", nil, []string{"NOPERM", "client"}},
		{"a name, allowed", "?client_name=pod", []string{"+client|setname"}, nil},
	})
}

// TestRelease_PrivilegeToWait is like TestExtraPrivileges, for a server with a replica.
func TestRelease_PrivilegeToWait(t *testing.T) { //nolint:tparallel // the subtests change the same user
	t.Parallel()
	r := proctest.StartRedis(t)
	proctest.StartReplica(t, r.Addr)
	checkPrivileges(t, r, []privilegeCase{
		{"no wait by default", "", nil, []string{"WAIT", "+wait", "unsafe=replicas"}},
		{"no wait, accepted", "?unsafe=replicas", nil, nil},
		{"wait by default", "", []string{"+wait"}, nil},
		{"no wait", "?confirm=replicas:1/10s", nil, []string{"WAIT", "+wait"}},
		{"wait", "?confirm=replicas:1/10s", []string{"+wait"}, nil},
	})
}

// A privilegeCase opens a store as a user with the base ACL rule and some changes to it.
type privilegeCase struct {
	name, query string
	more        []string // additional ACL rules
	want        []string // expected substrings of the error; nil means success
}

func checkPrivileges(t *testing.T, r *proctest.Redis, cases []privilegeCase) {
	t.Helper()
	admin := raw(t, r)
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			if err := admin.ACLSetUser(t.Context(), "pod", append(aclRule("belfry"), tc.more...)...).Err(); err != nil {
				t.Fatal(err)
			}
			s, err := tryOpen(t.Context(), "redis://pod:secret@"+r.Addr+tc.query)
			if err == nil {
				apply(t, s, create(tc.name, epochDay, "one"))
				_ = s.Close()
			}
			if (err == nil) != (tc.want == nil) {
				t.Fatalf("open: %v", err)
			}
			for _, want := range tc.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("open: %v, want %q in it", err, want)
				}
			}
		})
	}
}
