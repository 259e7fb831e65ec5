package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestSingleSignOn uses the flags of docs/operations/access.md with the headers that each proxy sends.
func TestSingleSignOn(t *testing.T) {
	t.Parallel()
	url := proctest.StartRedis(t).URL(patientRedis)
	mustRun(t, url, "token", "create", "alice", "--role", "viewer", "--user", "alice@example.com")
	mustRun(t, url, "token", "create", "billing", "--role", "viewer", "--group", "billing")
	oauth2 := startServe(t, url, "--http-guarded", "--http-user-header", "X-Forwarded-Email", "--http-groups-header", "X-Forwarded-Groups")
	authentik := startServe(t, url, "--http-guarded", "--http-user-header", "X-authentik-username",
		"--http-groups-header", "X-authentik-groups", "--http-groups-separator", "|")

	for _, c := range []struct {
		addr    string
		headers http.Header
		want    int
	}{
		{oauth2, http.Header{"X-Forwarded-User": {"1084"}, "X-Forwarded-Email": {"alice@example.com"}}, http.StatusOK},
		{oauth2, http.Header{"X-Forwarded-Email": {"bob@example.com"}, "X-Forwarded-Groups": {"staff", "ops, billing"}}, http.StatusOK},
		{oauth2, http.Header{"X-Forwarded-Email": {"bob@example.com"}, "X-Forwarded-Groups": {"staff|billing"}}, http.StatusForbidden},
		{oauth2, http.Header{"X-Forwarded-User": {"alice@example.com"}}, http.StatusUnauthorized},
		{authentik, http.Header{"X-Authentik-Username": {"bob"}, "X-Authentik-Groups": {"authentik Users|billing"}}, http.StatusOK},
		{authentik, http.Header{"X-Authentik-Username": {"bob"}, "X-Authentik-Groups": {"sales,billing"}}, http.StatusForbidden},
		{authentik, http.Header{"X-Authentik-Username": {"bob"}, "X-Forwarded-Groups": {"billing"}}, http.StatusForbidden},
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+c.addr+"/api/v1/jobs", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Header = c.headers
		req.Close = true
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != c.want {
			t.Errorf("%v: got %s, want %d", c.headers, resp.Status, c.want)
		}
	}
}

func TestGroupsSeparatorUsage(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{
		"--http-groups-separator=|":                         "requires --http-groups-header",
		"--http-groups-header=G --http-groups-separator=|,": "use one punctuation character",
		"--http-groups-header=G --http-groups-separator=a":  "use one punctuation character",
	} {
		args := strings.Fields("serve --http 127.0.0.1:0 --http-guarded --http-user-header U " + flags)
		code, _, stderr := run(t, "redis://"+proctest.QuietAddr(t), args...)
		if code != ExitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d: %s", flags, code, stderr)
		}
	}
}
