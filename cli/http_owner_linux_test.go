package cli

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestDefaultServerAdmitsOnlyItsOwner(t *testing.T) {
	t.Parallel()
	owner, other := &net.Dialer{}, &net.Dialer{Control: proctest.OtherAccount(t)}
	url := "raft://" + proctest.QuietAddr(t)
	runPod(t, url+"?election=100ms&disk_timeout=1h&dir="+t.TempDir(), core.Options{})
	token := "Bearer " + strings.TrimSpace(mustRun(t, url, "token", "create", "guest", "--role", "viewer"))
	plain := startServe(t, url, "--http-hosts", "belfry.example")
	strict := startServe(t, url, "--http-require-token")

	for _, c := range []struct {
		name                         string
		client                       *net.Dialer
		addr, request, header, value string
		want                         int
	}{
		{"owner", owner, plain, "GET /api/v1/jobs", "", "", 200},
		{"owner", owner, plain, "GET /metrics", "", "", 200},
		{"owner's proxy", owner, plain, "GET /api/v1/jobs", "X-Forwarded-For", "192.0.2.1", 401},
		{"owner's proxy", owner, plain, "GET /api/v1/jobs", "Host", "belfry.example", 401},
		{"rebound name", owner, plain, "GET /api/v1/jobs", "Host", "rebound.example", 421},
		{"web page", owner, plain, "POST /api/v1/tasks", "Origin", "http://localhost:1", 403},
		{"owner with --http-require-token", owner, strict, "GET /api/v1/jobs", "", "", 401},
		{"other account", other, plain, "GET /api/v1/jobs", "", "", 401},
		{"other account", other, plain, "POST /api/v1/tasks", "", "", 401},
		{"other account", other, plain, "GET /metrics", "", "", 401},
		{"other account", other, plain, "GET /healthz", "", "", 200},
		{"other account with a token", other, plain, "GET /metrics", "Authorization", token, 200},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		r, _ := http.NewRequestWithContext(t.Context(), method, "http://"+c.addr+path, http.NoBody)
		if c.header == "Host" {
			r.Host = c.value
		} else if c.header != "" {
			r.Header.Set(c.header, c.value)
		}
		res, err := (&http.Transport{DialContext: c.client.DialContext, DisableKeepAlives: true}).RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if res.StatusCode != c.want {
			t.Errorf("%s: %s: status %d, want %d", c.name, c.request, res.StatusCode, c.want)
		}
	}
}
