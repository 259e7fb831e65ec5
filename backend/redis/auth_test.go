package redis

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func passwordFile(t *testing.T, password string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "password")
	writePassword(t, name, password)
	return name
}

func writePassword(t *testing.T, file, password string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// tomorrow returns the expiry time for test certificates that must be valid.
func tomorrow() time.Time { return time.Now().Add(24 * time.Hour) }

func TestTLSRefusals(t *testing.T) {
	ca, stranger := proctest.NewAuthority(t), proctest.NewAuthority(t)
	mine, foreign := ca.Sign("pod", tomorrow()), stranger.Sign("pod", tomorrow())
	good, addr := proctest.StartTLSRedis(t, ca, ca.Sign("127.0.0.1", tomorrow()))
	_, expired := proctest.StartTLSRedis(t, ca, ca.Sign("127.0.0.1", time.Now().Add(-time.Hour)))
	_, named := proctest.StartTLSRedis(t, ca, ca.Sign("redis.example", tomorrow()))
	with := func(pairs ...string) string {
		q := url.Values{}
		for i := 0; i < len(pairs); i += 2 {
			q.Set(pairs[i], pairs[i+1])
		}
		return "?" + q.Encode()
	}
	full := []string{"tls_ca", ca.File, "tls_cert", mine.Cert, "tls_key", mine.Key}
	for _, tc := range []struct {
		name, url string
		want      []string // expected substrings of the error; nil means success
	}{
		{"all is right", "rediss://" + addr + with(full...), nil},
		{"system's authorities", "rediss://" + addr, []string{"unknown authority", "tls_ca="}},
		{"wrong authority", "rediss://" + addr + with("tls_ca", stranger.File), []string{"unknown authority", "tls_ca="}},
		{"expired", "rediss://" + expired + with(full...), []string{"expired", "renew"}},
		{"wrong name", "rediss://" + named + with(full...), []string{"cannot validate certificate for 127.0.0.1", "tls_server_name="}},
		{"name given", "rediss://" + named + with(append(full, "tls_server_name", "redis.example")...), nil},
		{"plain text on the TLS port", "redis://" + addr, []string{"rediss://"}},
		{"TLS on the plain port", "rediss://" + good.Addr + with(append(full, "dial_timeout", "300ms")...), []string{"does not use TLS", "redis://"}},
		{"no client certificate", "rediss://" + addr + with("tls_ca", ca.File), []string{"client certificate", "tls_cert="}},
		{
			"a stranger's client certificate", "rediss://" + addr + with("tls_ca", ca.File, "tls_cert", foreign.Cert, "tls_key", foreign.Key),
			[]string{"client certificate"},
		},
		{"a key without certificate", "rediss://" + addr + with("tls_key", mine.Key), []string{"tls_cert", "only one of the two is set"}},
		{"no such authority", "rediss://" + addr + with("tls_ca", "/nowhere"), []string{"tls_ca:", "/nowhere"}},
		{"an authority that is none", "rediss://" + addr + with("tls_ca", mine.Key), []string{"tls_ca:", "no certificate"}},
		{"a wrong key", "rediss://" + addr + with("tls_cert", mine.Cert, "tls_key", foreign.Key), []string{"tls_cert"}},
		{"certificates without TLS", "redis://" + addr + with("tls_ca", ca.File), []string{"tls_ca", "rediss://"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s, err := tryOpen(t.Context(), tc.url)
			if err == nil {
				apply(t, s)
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

func TestPasswords(t *testing.T) {
	locked := proctest.StartRedis(t, "--requirepass", "s3cret")
	file := passwordFile(t, "s3cret")
	for _, tc := range []struct{ name, user, query, want string }{
		{"right", ":s3cret@", "", ""},
		{"none", "", "", "NOAUTH"},
		{"wrong", ":wr0ng@", "", "WRONGPASS"},
		{"no such user", "nobody:s3cret@", "", "WRONGPASS"},
		{"from a file", "", "password_file=" + file, ""},
		{"from a file, for a user", "default@", "password_file=" + file, ""},
		{"from a file that is not there", "", "password_file=/nowhere", "password_file: open /nowhere"},
		{"from an empty file", "", "password_file=" + passwordFile(t, ""), "is empty"},
		{"two", ":s3cret@", "password_file=" + file, "specify only one of them"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s, err := tryOpen(t.Context(), "redis://"+tc.user+locked.Addr+"?"+tc.query)
			if err == nil {
				apply(t, s)
				_ = s.Close()
			}
			if tc.want == "" && err != nil || tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want)) {
				t.Errorf("open: %v, want an error with %q", err, tc.want)
			}
			if err != nil && (strings.Contains(err.Error(), "s3cret") || strings.Contains(err.Error(), "wr0ng")) {
				t.Errorf("the error tells the password: %v", err)
			}
		})
	}
}

// refusedFor waits until a write definitely fails with an error that contains reason. It retries
// because a call may first hit a connection that is already broken.
func refusedFor(t *testing.T, s *Store, reason string) {
	t.Helper()
	n := 0
	waitfor.Success(t, "a change is refused with "+reason, func() error {
		n++
		a, err := s.Apply(t.Context(), []core.Op{create(fmt.Sprint("refused", n), epochDay, "x")})
		if err == nil && a.Results[0].Err == nil {
			t.Fatal("it is carried out")
		}
		if err == nil {
			err = a.Results[0].Err
		}
		if strings.Contains(err.Error(), reason) && !errors.Is(err, core.ErrUncertain) {
			return nil
		}
		return err
	})
}

// TestPasswordRotation changes the server's password. Existing connections keep working, and new
// connections fail with a clear error until the password file is updated.
func TestPasswordRotation(t *testing.T) {
	r := proctest.StartRedis(t)
	admin := raw(t, r)
	if err := admin.ACLSetUser(t.Context(), "pod", aclRule("belfry")...).Err(); err != nil {
		t.Fatal(err)
	}
	p := proctest.StartProxy(t, r.Addr)
	file := passwordFile(t, "secret")
	s := open(t, "redis://pod@"+p.Addr+"?password_file="+file)
	apply(t, s, create("a", epochDay, "one"))
	if err := admin.ACLSetUser(t.Context(), "pod", "resetpass", ">other").Err(); err != nil {
		t.Fatal(err)
	}
	apply(t, s, create("b", epochDay, "one")) // uses the existing connection
	p.Break()
	refusedFor(t, s, "WRONGPASS")
	writePassword(t, file, "other")
	apply(t, s, create("c", epochDay, "one"))
}

// TestPermissionRevokedAtRunTime revokes a permission from a running store. Writes fail with an
// error that names the command, and succeed again once the permission is restored.
func TestPermissionRevokedAtRunTime(t *testing.T) {
	for _, command := range []string{"evalsha", "info"} {
		t.Run(command, func(t *testing.T) {
			r := proctest.StartRedis(t)
			admin := raw(t, r)
			if err := admin.ACLSetUser(t.Context(), "pod", aclRule("belfry")...).Err(); err != nil {
				t.Fatal(err)
			}
			p := proctest.StartProxy(t, r.Addr)
			s := open(t, "redis://pod:secret@"+p.Addr)
			apply(t, s, create("a", epochDay, "one"))
			rec := get(t, s, "a")
			if err := admin.ACLSetUser(t.Context(), "pod", "-"+command).Err(); err != nil {
				t.Fatal(err)
			}
			if command == "info" { // INFO runs only on new connections
				p.Break()
			}
			refusedFor(t, s, command)
			if err := admin.ACLSetUser(t.Context(), "pod", "+"+command).Err(); err != nil {
				t.Fatal(err)
			}
			apply(t, s, update(rec, epochDay, "two"))
		})
	}
}
