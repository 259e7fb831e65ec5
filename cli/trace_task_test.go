package cli

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/sdk/trace"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/tracing"
	"github.com/belfry-io/belfry/web"
)

// TestTraceReachesTheRequestOfATask follows TRACEPARENT from the command, through the store or the
// API, to the request that the http handler sends.
func TestTraceReachesTheRequestOfATask(t *testing.T) {
	const traceID = "0af7651916cd43dd8448eb211c80319c"
	parents := make(chan string, 1)
	target := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { parents <- r.Header.Get("Traceparent") }))
	defer target.Close()

	store, provider, quiet := memory.New(), trace.NewTracerProvider(), slog.New(slog.DiscardHandler)
	s, err := core.New(store, &core.Options{
		Logger: quiet, SessionTTL: waitfor.Limit,
		OnEnqueue: tracing.OnEnqueue(provider), Middleware: []core.Middleware{tracing.Middleware(provider)},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Handle(handlers.NameHTTP, (&handlers.HTTP{Client: target.Client()}).Run)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	stopped := make(chan error, 1)
	go func() { stopped <- s.Run(ctx) }()
	api := httptest.NewServer(web.Handler(s, &web.Options{Trust: func(*http.Request) bool { return true }, Logger: quiet}))
	defer api.Close()

	open := func(context.Context, string) (core.Store, error) { return store.Connect(), nil }
	for _, url := range []string{"test://store", api.URL} {
		env := map[string]string{cmdutil.EnvBackend: url, "TRACEPARENT": "00-" + traceID + "-b7ad6b7169203331-01"}
		var errs syncbuf.Buffer
		args := []string{"--wait", waitfor.Limit.String(), "task", "enqueue", "http", "--payload", `{"url": "` + target.URL + `"}`}
		code := Main(t.Context(), args, Config{
			Backends: backend.Openers{"test": open}, Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: &errs,
			Env: func(name string) (string, bool) { return env[name], env[name] != "" },
		})
		if code != ExitOK {
			t.Fatalf("%s: exit code %d\n%s", url, code, &errs)
		}
		if got := waitfor.Value(t, "the task sends its request", parents); !strings.HasPrefix(got, "00-"+traceID+"-") {
			t.Errorf("%s: the request has the trace context %q", url, got)
		}
	}
	stop()
	if err := waitfor.Value(t, "the pod stops", stopped); err != nil {
		t.Error(err)
	}
}
