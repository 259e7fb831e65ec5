package redis

import (
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestRefusedDiffersFromUnreachable checks that a reachable but unusable server causes ErrRefused
// with a remedy, while an unreachable server does not.
func TestRefusedDiffersFromUnreachable(t *testing.T) {
	r := proctest.StartRedis(t)
	admin := raw(t, r)
	for _, user := range [][]string{append([]string{"pod"}, aclRule("belfry")...), {"blind", "reset", "on", ">secret", "~*", "&*", "-@all", "+auth"}} {
		if err := admin.ACLSetUser(t.Context(), user[0], user[1:]...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	locked := proctest.StartRedis(t, "--requirepass", "secret")
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	for _, c := range []struct{ name, url, says string }{
		{"wrong password", "redis://pod:wrong@" + r.Addr, "WRONGPASS .*|check the user and the password in the URL"},
		{"no password", "redis://" + locked.Addr, "NOAUTH|add the user and the password to the URL"},
		{"not permitted", "redis://blind:secret@" + r.Addr, "NOPERM|allow"},
		{"no such database", "redis://" + r.Addr + "/9999", "ERR DB index|the database number in the URL does not exist"},
		{"wrong kind of server", "redis://" + plain.Listener.Addr().String(), "not Redis|check the host and the port"},
		{"a certificate of nobody", "rediss://" + secure.Listener.Addr().String(), "certificate|SSL_CERT_FILE"},
		{"no sentinel", "redis+sentinel://" + r.Addr + "/0?master=m", "not a sentinel|26379"},
		{"too little durable", r.URL("durability=always"), `requires "durability=always"|change the server's settings`},
	} {
		_, err := tryOpen(t.Context(), c.url)
		if !errors.Is(err, core.ErrRefused) {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		for part := range strings.SplitSeq(strings.ReplaceAll(c.says, " .*", ""), "|") {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%s: %q is not in: %v", c.name, part, err)
			}
		}
		if strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "wrong@") {
			t.Errorf("%s: the password is shown: %v", c.name, err)
		}
	}
	// A plaintext server treats the TLS handshake as an incomplete command and waits, so it looks
	// unreachable.
	if _, err := tryOpen(t.Context(), "rediss://"+r.Addr+"?dial_timeout=500ms"); err == nil || !strings.Contains(err.Error(), "use redis://") {
		t.Errorf("no TLS: %v", err)
	}
	r.Kill()
	if _, err := tryOpen(t.Context(), r.URL("")); err == nil || errors.Is(err, core.ErrRefused) {
		t.Errorf("a server that is not there: %v", err)
	}
}
