package cli

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A traceResult records how a pod behaved with one OpenTelemetry setting.
type traceResult struct{ warned, exported, propagated bool }

func TestTraceSettingsNeverStopThePod(t *testing.T) {
	proctest.SkipIfShort(t, "runs seven pods in real time")
	for setting, want := range map[string]traceResult{
		"OTEL_TRACES_EXPORTER=console":          {warned: true},
		"OTEL_TRACES_EXPORTER=zipkin, OTLP":     {true, true, true},
		"OTEL_EXPORTER_OTLP_PROTOCOL=http/json": {exported: true, propagated: true},
		"OTEL_EXPORTER_OTLP_PROTOCOL=thrift":    {true, true, true},
		"OTEL_RESOURCE_ATTRIBUTES=a=b,c":        {true, true, true},
		"OTEL_PROPAGATORS=none":                 {exported: true},
		"OTEL_PROPAGATORS=b3,tracecontext":      {true, true, true},
	} {
		t.Run(setting, func(t *testing.T) {
			name, value, _ := strings.Cut(setting, "=")
			t.Setenv(name, value)
			if got := runTracedJob(t, name); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

// runTracedJob runs a pod until its http job has sent one request.
func runTracedJob(t *testing.T, variable string) traceResult {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), waitfor.Limit)
	defer stop()
	var exported, propagated atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/traces" {
			exported.Store(true)
			return
		}
		propagated.Store(r.Header.Get("Traceparent") != "")
		stop()
	}))
	defer server.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	jobs := `jobs: [{id: call, schedule: every 100ms, handler: http, payload: {url: "` + server.URL + `"}}]`
	log := &syncbuf.Buffer{}
	code := Main(ctx, []string{"pod", "--backend", "memory", "--jobs-file", "-"}, Config{
		Backends: all.Openers(), Stdin: strings.NewReader(jobs), Stdout: io.Discard, Stderr: log,
	})
	if code != ExitOK || !errors.Is(ctx.Err(), context.Canceled) {
		t.Fatalf("the pod exited with %d before it ran the job:\n%s", code, log)
	}
	return traceResult{strings.Contains(log.String(), variable), exported.Load(), propagated.Load()}
}
