package cli

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

var dashboardAt = regexp.MustCompile(`http://127\.0\.0\.1:\d+/`)

// TestPodServesHTTP checks that a pod serves the dashboard, that the API and metrics require the
// token, and that an open event stream does not delay shutdown.
func TestPodServesHTTP(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	log, ended := &syncbuf.Buffer{}, make(chan int, 1)
	go func() {
		ended <- Main(ctx, []string{"pod", "--backend", "memory", "--http", ":0", "--no-exec"}, Config{
			Backends: all.Openers(), Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: log,
			Env: func(name string) (string, bool) { return "a-token-that-is-long-enough", name == "BELFRY_HTTP_TOKEN" },
		})
	}()
	waitfor.Condition(t, "the log contains the dashboard URL", func() bool { return dashboardAt.MatchString(log.String()) })
	base := dashboardAt.FindString(log.String())
	client := &http.Client{}
	defer client.CloseIdleConnections()
	get := func(path, token string) *http.Response {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, base+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+token)
		resp, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	waitfor.Condition(t, "the pod is ready", func() bool {
		resp := get("readyz", "none")
		_ = resp.Body.Close() // the body is not needed
		return resp.StatusCode == http.StatusOK
	})
	for path, want := range map[string]int{"": 200, "metrics": 401, "api/v1/jobs": 401} {
		resp := get(path, "none")
		_ = resp.Body.Close() // the body is not needed
		if resp.StatusCode != want {
			t.Errorf("%q: %s, want %d", path, resp.Status, want)
		}
	}
	stream := get("api/v1/events", "a-token-that-is-long-enough")
	defer stream.Body.Close() //nolint:errcheck // the body is only read
	stop()
	if code := waitfor.Value(t, "the command exits", ended); code != ExitOK {
		t.Errorf("exit code %d\n%s", code, log)
	}
	if !strings.Contains(log.String(), "handlers=\"[http log]\"") {
		t.Errorf("with --no-exec:\n%s", log)
	}
}

// TestServeConnectsAsRaftClient checks that "belfry serve" does not join a Raft cluster, even if it
// is given a pod's URL.
func TestServeConnectsAsRaftClient(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]string{
		cmdutil.BareRaft: cmdutil.BareRaft, "raft://a:7000,b:7000?dir=/var/lib/belfry/raft&listen=:7000": "raft://a:7000,b:7000",
	} {
		var requested []string
		code := Main(t.Context(), []string{"serve", "--http", ":0", "--backend", given}, Config{
			Backends: backend.Openers{"raft": func(_ context.Context, url string) (core.Store, error) {
				requested = append(requested, url)
				return nil, core.ErrRefused
			}},
			Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: io.Discard, Env: func(string) (string, bool) { return "", false },
		})
		if code != ExitFailed || len(requested) != 1 || !strings.HasPrefix(requested[0], strings.TrimSuffix(want, "?")) || strings.Contains(requested[0], "dir") {
			t.Errorf("%s: exit code %d, opened %q, want %q", given, code, requested, want)
		}
	}
}
