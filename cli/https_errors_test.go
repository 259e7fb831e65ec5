package cli

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// A downStore fails every read and write with the result of fail.
type downStore struct {
	core.Store

	fail func(context.Context) error
}

func (s downStore) Apply(ctx context.Context, _ []core.Op) (core.Applied, error) {
	return core.Applied{}, s.fail(ctx)
}

func (s downStore) Get(ctx context.Context, _ core.GetQuery) ([]core.Record, error) {
	return nil, s.fail(ctx)
}

func (s downStore) List(ctx context.Context, _ core.ListQuery) ([]core.Record, error) {
	return nil, s.fail(ctx)
}

func serveDownStore(t *testing.T, fail func(context.Context) error) string {
	t.Helper()
	store := memory.New()
	t.Cleanup(func() { _ = store.Close() })
	s, err := core.New(downStore{store, fail}, nil)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(web.Handler(s, &web.Options{Trust: func(*http.Request) bool { return true }}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestStoreDownBehindServer(t *testing.T) {
	t.Parallel()
	hung := serveDownStore(t, func(ctx context.Context) error {
		select {
		case <-ctx.Done():
		case <-t.Context().Done():
		}
		return context.DeadlineExceeded
	})
	refusing := serveDownStore(t, func(context.Context) error {
		return &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("connection refused")}
	})
	release := make(chan struct{})
	stalled := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	t.Cleanup(stalled.Close)
	t.Cleanup(func() { close(release) })
	token := "?token_file=" + tokenFile(t, "belfry_ci_secret") // the server needs its store to check a named token

	const timeout = "is up, but its store did not respond in time"
	for name, c := range map[string]struct{ url, command, want string }{
		"call":           {hung, "job list --wait 2s", timeout},
		"idle timeout":   {hung, "doctor --all --wait 2s", timeout},
		"authentication": {hung + token, "job list --wait 2s", timeout},
		"refused":        {refusing + token, "job list", "is up, but it cannot reach its store: "},
		"server":         {stalled.URL, "job list --wait 100ms", "check the address and any firewalls"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, _, stderr := run(t, c.url, strings.Fields(c.command)...)
			if code != ExitUnreachable || !strings.Contains(stderr, c.want) {
				t.Errorf("exit code %d: %s; want %q", code, stderr, c.want)
			}
		})
	}
}
