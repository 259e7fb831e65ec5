package redis

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func settingsOf(found []core.Finding) []string {
	var names []string
	for _, f := range found {
		if f.Problem == "" || f.Remedy == "" {
			names = append(names, "WITHOUT PROBLEM OR REMEDY:")
		}
		names = append(names, f.Setting)
	}
	return names
}

func TestOpenRefusesUnsafeServers(t *testing.T) {
	primary := proctest.StartRedis(t)
	host, port, err := net.SplitHostPort(primary.Addr)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name       string
		args       []string
		query      string
		refused    string // expected substring of the error; empty means success
		acceptance string
	}{
		{"eviction", []string{"--maxmemory-policy", "allkeys-lru"}, "", "noeviction", "unsafe=maxmemory-policy"},
		{"replica", []string{"--replicaof", host + " " + port}, "", "primary, " + primary.Addr, ""},
		{"stock", []string{"--appendonly", "no", "--save", "60 1"}, "", `run "redis-cli config set appendonly yes"`, "unsafe=appendonly"},
		{"durability aof", []string{"--appendonly", "no", "--save", "60 1"}, "durability=aof&unsafe=appendonly", `requires "durability=aof"`, "durability=rdb&unsafe=appendonly"},
		{"skipped syncs", []string{"--appendfsync", "always", "--no-appendfsync-on-rewrite", "yes"}, "durability=always", "no-appendfsync-on-rewrite=true", "durability=aof"},
		{"durability always", []string{"--appendonly", "yes"}, "durability=always", "everysec", "durability=aof"},
		{"durability rdb", []string{"--appendonly", "no"}, "durability=rdb&unsafe=appendonly", `requires "durability=rdb"`, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := proctest.StartRedis(t, tc.args...)
			_, err := tryOpen(t.Context(), r.URL(tc.query))
			if err == nil || !strings.Contains(err.Error(), tc.refused) {
				t.Errorf("open: %v, want an error with %q", err, tc.refused)
			}
			if tc.acceptance != "" {
				open(t, r.URL(tc.acceptance))
			}
		})
	}
}

// A replica takes the place of an append-only file, also while it is being replaced.
func TestReplicaIsEnoughPersistence(t *testing.T) {
	t.Parallel()
	primary := proctest.StartRedis(t, "--appendonly", "no", "--repl-diskless-sync-delay", "0")
	replica := proctest.StartReplica(t, primary.Addr, "--appendonly", "no")
	open(t, primary.URL(""))
	failOver(t, primary, replica)
	open(t, replica.URL(""))
}

func TestFindings(t *testing.T) {
	for _, tc := range []struct {
		name   string
		args   []string
		want   []string
		severe bool
	}{
		{"nothing on disk", []string{"--appendonly", "no"}, []string{"appendonly"}, true},
		{"snapshots", []string{"--appendonly", "no", "--save", "60 1"}, []string{"appendonly"}, true},
		{"everysec", []string{"--appendonly", "yes"}, []string{"appendfsync"}, false},
		{"never synced", []string{"--appendonly", "yes", "--appendfsync", "no"}, []string{"appendfsync"}, true},
		{"skipped syncs", []string{"--appendfsync", "always", "--no-appendfsync-on-rewrite", "yes"}, []string{"no-appendfsync-on-rewrite"}, true},
		{"always", []string{"--appendonly", "yes", "--appendfsync", "always"}, nil, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := open(t, proctest.StartRedis(t, tc.args...).URL("unsafe=appendonly"))
			found, err := s.Check(t.Context())
			if err != nil || !slices.Equal(settingsOf(found), tc.want) {
				t.Fatalf("findings are %+v, %v; want %v", found, err, tc.want)
			}
			if len(found) > 0 && found[0].Severe != tc.severe {
				t.Errorf("severe is %v", found[0].Severe)
			}
		})
	}
	found := serverFindings(serverInfo{
		info:   parseInfo("# Replication\r\nrole:master\r\nconnected_slaves:2\r\naof_enabled:1\r\naof_last_write_status:err\r\n"),
		config: map[string]string{"appendfsync": "always"},
	})
	if got := settingsOf(found); !slices.Equal(got, []string{"aof_last_write_status"}) {
		t.Errorf("findings are %v", got)
	}
}

func TestDeniedChecksAreReported(t *testing.T) {
	r := proctest.StartRedis(t)
	admin := raw(t, r)
	if err := admin.ACLSetUser(t.Context(), "pod", append(aclRule("belfry"), "-config|get")...).Err(); err != nil {
		t.Fatal(err)
	}
	url := "redis://pod:secret@" + r.Addr
	s := open(t, url)
	found, err := s.Check(t.Context())
	if err != nil || !slices.Contains(settingsOf(found), "CONFIG GET") {
		t.Errorf("findings are %+v, %v", found, err)
	}
	if _, err := tryOpen(t.Context(), url+"?durability=always"); err == nil || !strings.Contains(err.Error(), "unknown because the server does not allow CONFIG GET") {
		t.Errorf("demanded and not to be checked: %v", err)
	}
	if err := admin.ACLSetUser(t.Context(), "pod", "-info").Err(); err != nil {
		t.Fatal(err)
	}
	if _, err := tryOpen(t.Context(), url); err == nil || !strings.Contains(err.Error(), "unsafe=run_id") {
		t.Errorf("a server that does not tell its run_id: %v", err)
	}
	if _, err := tryOpen(t.Context(), url+"?unsafe=run_id"); err == nil || !strings.Contains(err.Error(), "unsafe=appendonly") {
		t.Errorf("a server that hides its persistence: %v", err)
	}
	s = open(t, url+"?unsafe=run_id,appendonly")
	apply(t, s, create("a", epochDay, "one"))
	if found, err := s.Check(t.Context()); err != nil || !slices.Contains(settingsOf(found), "INFO") {
		t.Errorf("findings are %+v, %v", found, err)
	}
	if _, err := tryOpen(t.Context(), "redis://pod:wrong@"+r.Addr); err == nil || strings.Contains(err.Error(), "wrong@") {
		t.Errorf("wrong password: %v", err)
	}
}
